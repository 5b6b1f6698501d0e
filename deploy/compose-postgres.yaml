# Two servers on PostgreSQL. Other containers reach both as https://nova:7070. See docs/operations/install.md.
x-nova: &nova
  build: {context: .., dockerfile: deploy/Dockerfile}
  command: [serve, --restore, "--listen=:7070", "--metrics-listen=:7080", --tokens=/etc/nova/tokens, --staging-dir=/var/lib/nova]
  env_file: nova.env # NOVA_BUCKET, and the store's address and credentials
  environment:
    NOVA_TLS_CERT: /etc/nova/tls.crt
    NOVA_TLS_KEY: /etc/nova/tls.key
    NOVA_PEER_CA: /etc/nova/ca.crt
    NOVA_PEER_NAME: nova # a name in the certificate
    NOVA_POSTGRES: postgres://nova@postgres/nova?sslmode=disable # It has no TLS, and only this file's containers reach it.
    NOVA_POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
  networks: {default: {aliases: [nova]}}
  volumes:
    - /var/lib/nova # only a temporary file
    - ./secrets:/etc/nova:ro # A folder, so that the process sees a replaced tokens file or certificate.
  read_only: true
  tmpfs: [/tmp]
  mem_limit: 2g
  stop_grace_period: 30s
  restart: unless-stopped
services:
  nova-1:
    <<: *nova
    ports: ["7070:7070", "127.0.0.1:7080:7080"]
  nova-2:
    <<: *nova
    ports: ["7071:7070", "127.0.0.1:7081:7080"]
  postgres: # To use your own, remove this and change NOVA_POSTGRES.
    image: postgres:15
    environment:
      POSTGRES_USER: nova
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
    volumes: ["postgres:/var/lib/postgresql/data"]
    restart: unless-stopped
volumes:
  postgres:
