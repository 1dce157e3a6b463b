# Three servers and a client agent, with ACLs, gossip encryption and mutual TLS. See docs/containers.md. Run this here:
#
#   proconsul secrets create secrets
#   docker compose up -d --wait
x-agent: &agent
  image: proconsul
  user: "8500:8500"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck:
    test: ["CMD", "curl", "-fsS", "http://127.0.0.1:8500/v1/status/ready"]
    interval: 5s
    start_period: 2m
  stop_grace_period: 30s
  restart: unless-stopped

x-server: &server
  <<: *agent
  command: agent -server -ui -bootstrap-expect=3 -retry-join=server1 -retry-join=server2 -retry-join=server3
  # Not a mounted file: only you can read it, and the agent runs as another user.
  env_file: secrets/server.env
  environment:
    CONSUL_BIND_INTERFACE: eth0
    # Apps call https://server1:8501 and so on, so the certificates need those names.
    CONSUL_LOCAL_CONFIG: '{"retry_interval": "3s", "tls": {"server_dns_names": ["server1", "server2", "server3"]}}'

services:
  server1:
    <<: *server
    hostname: server1
    volumes: ["server1:/var/lib/proconsul"]
    ports: ["127.0.0.1:8501:8501"]
  server2:
    <<: *server
    hostname: server2
    volumes: ["server2:/var/lib/proconsul"]
  server3:
    <<: *server
    hostname: server3
    volumes: ["server3:/var/lib/proconsul"]
  # Let no app share this agent's network. A container that restarts gets a new one, and the app would keep only loopback.
  client1:
    <<: *agent
    hostname: client1
    command: agent -retry-join=server1 -retry-join=server2 -retry-join=server3
    env_file: secrets/client.env
    environment:
      CONSUL_BIND_INTERFACE: eth0
      CONSUL_LOCAL_CONFIG: '{"retry_interval": "3s"}'
    volumes: ["client1:/var/lib/proconsul"]
  # An example app. It needs a token, so the profile keeps it out of a plain `up`.
  web1:
    profiles: [app]
    build: ../app
    hostname: web1
    command:
      - -http-addr=https://server1:8501,https://server2:8501,https://server3:8501
      - -ca-file=/run/proconsul/agent-ca.pem
      - -token-file=/run/proconsul/token
      - -name=web
      - -id=web1
      # Its IP address may change with each start.
      - -address=web1
      - -port=8080
      - -check=/health
      - --
      - node
      - /app/server.ts
    user: "1000:1000"
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # The whole folder, because a mounted file stays the old one when a rotation replaces it.
    volumes: ["./secrets/web:/run/proconsul:ro"]
    restart: unless-stopped

volumes:
  server1:
  server2:
  server3:
  client1:
