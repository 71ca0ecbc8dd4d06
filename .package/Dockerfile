# The image, on any machine with Docker: docker build -f .package/Dockerfile -t dbbot:latest .
FROM golang:1.26-trixie AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# Without VERSION, dbbot shows the number in its source.
ARG VERSION=
RUN go build -trimpath -ldflags "-s -w -X main.release=$VERSION" -o /dbbot ./cmd/dbbot

FROM debian:trixie-slim
# The server keeps dbbot's own tables, and rehearses migrations. The older client programs take backups that older servers take back.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates git openssh-client postgresql-common \
 && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf && /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y \
 && apt-get install -y --no-install-recommends postgresql-18 postgresql-client-14 postgresql-client-15 postgresql-client-16 postgresql-client-17 postgresql-client-19 \
 && rm -rf /var/lib/apt/lists/* && git config --system safe.directory '*' \
 && useradd --uid 10001 --home-dir /var/lib/dbbot dbbot && install -d -o dbbot -g dbbot /var/lib/dbbot && ln -s /var/lib/dbbot /etc/dbbot && mkdir /app
COPY --from=build /dbbot /usr/bin/dbbot
COPY .package/started /usr/lib/dbbot/started
WORKDIR /app
# Mount a volume at /var/lib/dbbot. This file declares none, because Railway refuses to build it then. dbbot warns if it is missing.
EXPOSE 9180
HEALTHCHECK --start-period=5m CMD ["dbbot", "ready"]
ENTRYPOINT ["/usr/lib/dbbot/started"]
CMD ["serve", "--wait"]
