# nova serve in a container. See docs/operations/install.md.
services:
  nova:
    build: {context: .., dockerfile: deploy/Dockerfile}
    command: [serve, --data=/var/lib/nova, "--listen=:7070", "--metrics-listen=:7080", --tokens=/etc/nova/tokens]
    env_file: nova.env # NOVA_BUCKET, and the store's address and credentials
    environment:
      NOVA_TLS_CERT: /etc/nova/tls.crt
      NOVA_TLS_KEY: /etc/nova/tls.key
    ports: ["7070:7070", "127.0.0.1:7080:7080"]
    volumes:
      - data:/var/lib/nova
      - ./secrets:/etc/nova:ro # A folder, so that the process sees a replaced tokens file or certificate.
    read_only: true
    tmpfs: [/tmp]
    mem_limit: 2g
    stop_grace_period: 30s
    restart: unless-stopped
volumes:
  data:
