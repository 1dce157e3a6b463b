# Three servers on one machine. Run "docker compose up -d --wait" here, and open http://localhost:8500.
# They have no ACLs and no TLS, so the ports are published to this machine only. See docs/containers.md.
x-server: &server
  image: proconsul
  command: agent -server -bootstrap-expect=3 -ui -client=0.0.0.0 -retry-join=server1 -retry-join=server2 -retry-join=server3
  environment:
    CONSUL_BIND_INTERFACE: eth0
    CONSUL_LOCAL_CONFIG: '{"datacenter": "dc1", "retry_interval": "2s"}'
  healthcheck:
    test: ["CMD", "consul", "operator", "raft", "list-peers"]
    interval: 5s
    start_period: 30s
  restart: unless-stopped

services:
  server1:
    <<: *server
    hostname: server1
    volumes: ["server1:/consul/data"]
    ports: ["127.0.0.1:8500:8500", "127.0.0.1:8600:8600/tcp", "127.0.0.1:8600:8600/udp"]
  server2:
    <<: *server
    hostname: server2
    volumes: ["server2:/consul/data"]
  server3:
    <<: *server
    hostname: server3
    volumes: ["server3:/consul/data"]

volumes:
  server1:
  server2:
  server3:
