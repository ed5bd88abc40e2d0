# One hub in a container, for Docker Compose and Podman Compose. docs/operators/install.md says how to start it.
name: loop-server-p2p

services:
  hub:
    build:
      context: .
      dockerfile: Containerfile
      target: loop-hub
    image: loop-hub
    restart: unless-stopped
    # The hub then sees its visitors' own addresses, and only this machine reaches the dashboard.
    network_mode: host
    mem_limit: 512m
    stop_grace_period: 90s
    environment:
      LOOP_HUB_STANDALONE: "true"
      LOOP_HUB_DOMAIN: ${DOMAIN:?set DOMAIN to the host name of this machine}
      # For mail, enable these two lines and both lists called `secrets`. The user in the container must be able to read the file.
      # LOOP_HUB_MAIL_FROM: My site <chat@example.org>
      # LOOP_HUB_SMTP_URL_FILE: /run/secrets/smtp-url
    # secrets: [smtp-url]
    volumes:
      - data:/var/lib/loop-hub
    healthcheck:
      # The image has no curl.
      test:
        - CMD
        - bash
        - -c
        - exec 3<>/dev/tcp/127.0.0.1/9180 && printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3 && head -n 1 <&3 | grep -q ' 200'
      start_period: 2m

volumes:
  # Compose neither creates nor deletes an external volume. So it stops if the data is missing, and never begins an empty server.
  # If a server has run here before, do not create the volume: `docker volume ls` shows its name, which goes into .env as VOLUME.
  data:
    name: ${VOLUME:-loop-server-p2p_data}
    external: true

# secrets:
#   smtp-url:
#     file: ./smtp-url
