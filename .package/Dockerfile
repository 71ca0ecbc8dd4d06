# The image, on any machine with Docker: docker build -f .package/Dockerfile -t dbbot:latest .
FROM golang:1.27-trixie AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# Without VERSION, dbbot shows the number in its source.
ARG VERSION=
RUN go build -trimpath -ldflags "-s -w -X main.release=$VERSION" -o /dbbot ./cmd/dbbot

FROM debian:trixie-slim
# The servers rehearse migrations and verify backups. New tables of dbbot go to the newest one, and then need that version:
# never remove 18 or 19. The client programs of 14 take backups that servers of that version take back.
RUN apt-get update && apt-get install -y --no-install-recommends \
      ca-certificates git locales openssh-client postgresql-common tzdata tzdata-legacy \
 && echo 'en_US.UTF-8 UTF-8' >>/etc/locale.gen && locale-gen \
 && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf && /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y \
 && apt-get install -y --no-install-recommends postgresql-client-14 \
      postgresql-15 postgresql-16 postgresql-17 postgresql-18 postgresql-19 \
      postgresql-15-pgvector postgresql-16-pgvector postgresql-17-pgvector postgresql-18-pgvector \
 && rm -rf /var/lib/apt/lists/* && git config --system safe.directory '*' \
 && useradd --uid 10001 --home-dir /var/lib/dbbot dbbot && install -d -o dbbot -g dbbot /var/lib/dbbot && ln -s /var/lib/dbbot /etc/dbbot && mkdir /app
COPY --from=build /dbbot /usr/bin/dbbot
COPY .package/entrypoint /usr/lib/dbbot/started
WORKDIR /app
# Mount a volume at /var/lib/dbbot. This file declares none, because Railway refuses to build it then. dbbot warns if it is missing.
EXPOSE 9180
HEALTHCHECK --start-period=5m CMD ["dbbot", "ready"]
ENTRYPOINT ["/usr/lib/dbbot/started"]
CMD ["serve", "--wait"]
