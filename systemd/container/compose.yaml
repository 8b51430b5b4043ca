# SPDX-License-Identifier: Apache-2.0
# An app with Holdfast as a sidecar. The app connects to /run/holdfast/holdfast.sock.
services:
  # Owns the PID namespace that Holdfast and the app share. All processes in a namespace die with its first one, so
  # neither of them may own it.
  pause:
    image: debian:bookworm-slim
    command: [sleep, infinity]
    init: true
    network_mode: none
    restart: always
  holdfast:
    image: holdfast:2.0.0
    build: {context: ../.., dockerfile: systemd/container/Dockerfile, args: [BUILD_VERSION, BUILD_COMMIT]}
    pid: "service:pause"
    depends_on: [pause]
    environment:
      HOLDFAST_SENTINEL_ADDRESSES: sentinel-1:26379,sentinel-2:26379,sentinel-3:26379
      HOLDFAST_SENTINEL_MASTER: mymaster
      HOLDFAST_REDIS_PASSWORD_FILE: /run/secrets/redis-password
      HOLDFAST_LOG_FORMAT: json
    secrets: [redis-password]
    volumes: ["socket:/run/holdfast", "state:/var/lib/holdfast"]
    # Repeats the Dockerfile's HEALTHCHECK, which the OCI format that Podman builds by default cannot store.
    healthcheck: {test: [CMD, holdfast, ping, --live], interval: 10s, timeout: 5s}
    stop_grace_period: 20s
    restart: always
  app:
    image: your-app
    # The group grants access to the socket. The shared PID namespace lets Holdfast release a dead process's locks.
    group_add: ["2001"]
    pid: "service:pause"
    volumes: ["socket:/run/holdfast"]
    # The health check passes once Holdfast accepts connections.
    depends_on: {holdfast: {condition: service_healthy}}
    restart: always
volumes:
  socket:
  state:
secrets:
  # UID 2000 must be able to read this file: chown 2000 redis-password
  redis-password: {file: ./redis-password}
