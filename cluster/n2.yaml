# Node n2 of docker-compose.cluster.yml, which runs the `rollcall dev` cluster in containers.
# Omitted settings use their defaults; `rollcall server --help` lists them all.
node_id: n2
cluster_id: rollcall
data_dir: /var/lib/rollcall
listen_client: 0.0.0.0:7410
listen_peer: 0.0.0.0:7411
listen_http: 0.0.0.0:7412
listen_consul: 0.0.0.0:7413
listen_dns: 0.0.0.0:7463
advertise_client: n2:7410
advertise_peer: n2:7411
# The published port: the console fails over to this address from a browser on the host.
advertise_http: 127.0.0.1:7412
initial_members: n1=n1:7401,n2=n2:7411,n3=n3:7421
# With an empty volume, the node waits for `rollcall member replace` if the cluster exists.
join: n1:7400,n2:7410,n3:7420
log_format: json
