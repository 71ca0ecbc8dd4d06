# dbbot on Render, as a Blueprint. cmd/dbbot/docs/hosts.md has the steps, and explains the variables.
# Render refuses maxShutdownDelaySeconds for a service with a disk: it gives dbbot 30 seconds to end what runs.
services:
  - type: worker
    name: dbbot
    region: oregon # or ohio, virginia, frankfurt, singapore
    runtime: docker
    dockerfilePath: .package/Dockerfile
    dockerContext: .
    plan: standard # the temporary server needs 1 GB of memory, and starter has half of that
    disk: {name: dbbot, mountPath: /var/lib/dbbot, sizeGB: 10}
    envVars:
      - {key: TMPDIR, value: /var/lib/dbbot/tmp}  # Render replaces an instance whose /tmp exceeds 2 GB
      - {key: SLACK_BOT_TOKEN, sync: false}
      - {key: SLACK_APP_TOKEN, sync: false}
      - {key: DBBOT_LEADS, sync: false}
      - {key: DBBOT_CHANNEL, sync: false}
      - {key: DATABASE_URL, sync: false}
      # The others are optional.
      - {key: DBBOT_OPERATOR, sync: false}
      - {key: DBBOT_NAME, sync: false}
      - {key: DBBOT_ONE_LOGIN, sync: false}
      - {key: DBBOT_REPOSITORY, sync: false}
      - {key: GIT_TOKEN, sync: false}
      - {key: REHEARSAL_URL, sync: false}
      - {key: DBBOT_BACKUPS, sync: false}
      - {key: AWS_ACCESS_KEY_ID, sync: false}
      - {key: AWS_SECRET_ACCESS_KEY, sync: false}
      - {key: DBBOT_AGE_IDENTITY, sync: false}
      - {key: DBBOT_ENCRYPT, sync: false}
      - {key: STAGING_DATABASE_URL, sync: false}
      - {key: DBBOT_STAGING_BRANCH, sync: false}
      - {key: DBBOT_VERCEL, sync: false}
      - {key: VERCEL_TOKEN, sync: false}
      - {key: DBBOT_STATUSES, sync: false}
      - {key: DBBOT_COMMENTS, sync: false}
      - {key: DBBOT_QUERY, sync: false}
      - {key: DBBOT_HIDE, sync: false}
      - {key: DBBOT_EXPORT, sync: false}
      - {key: DBBOT_BREAK_GLASS, sync: false}
      - {key: DBBOT_HEALTH, sync: false}
      - {key: DBBOT_HEARTBEAT_URL, sync: false}
      - {key: NEON_API_KEY, sync: false}
      - {key: DBBOT_STATISTICS, sync: false}
      - {key: REDIS_URL, sync: false}
