# Reduces stack.yml to one node, which needs less CPU and memory. List it after that file.
services:
  n1:
    environment:
      ROLLCALL_INITIAL_MEMBERS: n1=n1:7401
      ROLLCALL_JOIN: n1:7400
    # Not n1-data, which belongs to a cluster of three.
    volumes: ["single-data:/var/lib/rollcall"]
    # The proxies try all three names, which would otherwise go to the host's name servers.
    networks: { rollcall: { aliases: [n2, n3] } }
  n2: { profiles: ["three-nodes"] }
  n3: { profiles: ["three-nodes"] }
  rollcall-agent:
    environment: { ROLLCALL_ENDPOINTS: "n1:7400" }
    depends_on: !override [n1]

volumes:
  single-data:
