# Three regions on one machine, with TLS between the nodes and on the API. docs/operate/deploy.md#containers says more.
#
#     export STOCKRAFT_TOKEN=$(openssl rand -hex 24)
#     docker compose up --build --detach
#     docker compose exec eu stockraft cluster init --member 2,us,us:8082,us:8081 --member 3,apac,apac:8082,apac:8081
#     docker compose exec eu stockraft doctor
name: stockraft

x-node: &node
  image: stockraft
  pull_policy: never
  command: ["serve", "--config", "/node.toml"]
  environment:
    STOCKRAFT_TOKEN: ${STOCKRAFT_TOKEN:?set it to a long random text}
    STOCKRAFT_NODE: https://localhost:8081
    STOCKRAFT_CA: /etc/stockraft/ca.pem
  depends_on:
    authority: { condition: service_completed_successfully }
  restart: unless-stopped
  stop_grace_period: 30s
  ulimits: { nofile: 65536 }

services:
  authority:
    build: .
    image: stockraft
    entrypoint: ["sh", "-c", "test -e /etc/stockraft/ca.pem || stockraft cert ca --dir /etc/stockraft"]
    volumes: ["authority:/etc/stockraft"]
  eu:
    <<: *node
    configs: [{ source: eu, target: /node.toml }]
    volumes: ["authority:/etc/stockraft:ro", "eu:/var/lib/stockraft"]
    ports: ["127.0.0.1:8010:8080", "127.0.0.1:8011:8081"]
  us:
    <<: *node
    configs: [{ source: us, target: /node.toml }]
    volumes: ["authority:/etc/stockraft:ro", "us:/var/lib/stockraft"]
    ports: ["127.0.0.1:8020:8080", "127.0.0.1:8021:8081"]
  apac:
    <<: *node
    configs: [{ source: apac, target: /node.toml }]
    volumes: ["authority:/etc/stockraft:ro", "apac:/var/lib/stockraft"]
    ports: ["127.0.0.1:8030:8080", "127.0.0.1:8031:8081"]

configs:
  eu:
    content: |
      node = { id = 1, region = "eu", data_dir = "/var/lib/stockraft" }
      listen = { public = "0.0.0.0:8080", admin = "0.0.0.0:8081", peer = "0.0.0.0:8082", admin_advertised = "eu:8081", peer_advertised = "eu:8082" }
      peer_tls = { ca = "/etc/stockraft/ca.pem", ca_key = "/etc/stockraft/ca.key" }
      admin_tls = {}
      admin.tokens = [{ name = "ops", secret = "env:STOCKRAFT_TOKEN", scopes = ["read", "write", "admin"] }]
  us:
    content: |
      node = { id = 2, region = "us", data_dir = "/var/lib/stockraft" }
      listen = { public = "0.0.0.0:8080", admin = "0.0.0.0:8081", peer = "0.0.0.0:8082", admin_advertised = "us:8081", peer_advertised = "us:8082" }
      peer_tls = { ca = "/etc/stockraft/ca.pem", ca_key = "/etc/stockraft/ca.key" }
      admin_tls = {}
      admin.tokens = [{ name = "ops", secret = "env:STOCKRAFT_TOKEN", scopes = ["read", "write", "admin"] }]
  apac:
    content: |
      node = { id = 3, region = "apac", data_dir = "/var/lib/stockraft" }
      listen = { public = "0.0.0.0:8080", admin = "0.0.0.0:8081", peer = "0.0.0.0:8082", admin_advertised = "apac:8081", peer_advertised = "apac:8082" }
      peer_tls = { ca = "/etc/stockraft/ca.pem", ca_key = "/etc/stockraft/ca.key" }
      admin_tls = {}
      admin.tokens = [{ name = "ops", secret = "env:STOCKRAFT_TOKEN", scopes = ["read", "write", "admin"] }]

volumes:
  authority:
  eu:
  us:
  apac:
