# Node n3 of docker-compose.cluster.yml, which runs the `rollcall dev` cluster in containers.
# Omitted settings use their defaults; `rollcall server --help` lists them all.
node_id: n3
cluster_id: rollcall
data_dir: /var/lib/rollcall
listen_client: 0.0.0.0:7420
listen_peer: 0.0.0.0:7421
listen_http: 0.0.0.0:7422
listen_consul: 0.0.0.0:7423
listen_dns: 0.0.0.0:7473
advertise_client: n3:7420
advertise_peer: n3:7421
# The published port: the console fails over to this address from a browser on the host.
advertise_http: 127.0.0.1:7422
initial_members: n1=n1:7401,n2=n2:7411,n3=n3:7421
# With an empty volume, the node waits for `rollcall member replace` if the cluster exists.
join: n1:7400,n2:7410,n3:7420
log_format: json
