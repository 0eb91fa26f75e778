# SPDX-License-Identifier: Apache-2.0
# Three nodes with a store and a dashboard; see docs/containers.md.  Requires Compose 2.23.1 or later.
name: hardtack

x-node: &node
  image: hardtack
  pull_policy: never  # The `secrets` service builds the image.
  depends_on:
    secrets:
      condition: service_completed_successfully
  restart: unless-stopped
  stop_grace_period: 40s  # Keep this longer than the node's `drain` setting.
  healthcheck:
    test: [CMD, hardtack, status, --check]
    interval: 5s
    start_period: 5m
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 512m  # The store's default size limit is derived from this.
  configs:
    - source: hardtack
      target: /etc/hardtack/hardtack.conf
  networks:
    default:
      aliases: [hardtack]  # This name resolves to the addresses of all nodes.

services:
  # On its first run, this service creates the cookie and the key for login tokens.  It mounts their
  # volume at the home directory of the image's user, so that the new volume is owned by that user.
  secrets:
    build: ..
    image: hardtack
    pull_policy: never
    network_mode: none
    volumes: ["secrets:/var/lib/hardtack"]
    working_dir: /var/lib/hardtack
    entrypoint: [sh, -ec]
    command:
      - |
        test -e cookie || hardtack cookie -o cookie
        test -e token.key || hardtack token key -o token.key

  hardtack-0:
    <<: *node
    hostname: hardtack-0
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["data-0:/var/lib/hardtack", "secrets:/etc/hardtack/secrets:ro"]

  hardtack-1:
    <<: *node
    hostname: hardtack-1
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["data-1:/var/lib/hardtack", "secrets:/etc/hardtack/secrets:ro"]

  hardtack-2:
    <<: *node
    hostname: hardtack-2
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["data-2:/var/lib/hardtack", "secrets:/etc/hardtack/secrets:ro"]

volumes:
  secrets:
  data-0:
  data-1:
  data-2:

configs:
  hardtack:
    content: |
      [node]
      name = node
      port = 4697

      [security]
      cookie_file = /etc/hardtack/secrets/cookie

      [peer all]
      address = hardtack:4697

      [kv]
      directory = /var/lib/hardtack/kv
      members = node@hardtack-0, node@hardtack-1, node@hardtack-2

      # Your browser connects from outside the container, so the dashboard needs a token.
      [gateway]
      port = 8080
      resume_bytes_total = 32MiB
      dashboard = token
      token_key_file = /etc/hardtack/secrets/token.key

      [clients operators]
      claim = role=operator
      targets = hardtack.dashboard, hardtack.operator
