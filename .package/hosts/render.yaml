# dbbot on Render, as a Blueprint: New, Blueprint, this repository, and this file's path. Render asks for the variables, and the
# first start sets dbbot up. Without them, type in the service's Shell: dbbot init
# First set region below to that of your database. Render cannot move a service later.
# Each later start applies changed variables, and names in Slack those that do not hold.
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
      - {key: DATABASE_URL, sync: false}          # production, with the owner's login. dbbot creates its roles there
      - {key: SLACK_BOT_TOKEN, sync: false}       # of a Slack app from manifest.yml
      - {key: SLACK_APP_TOKEN, sync: false}
      - {key: DBBOT_LEADS, sync: false}           # who approves changes, by name: Lee, Mia
      - {key: DBBOT_CHANNEL, sync: false}         # where dbbot posts: db-ops
      # The others are optional.
      - {key: DBBOT_REPOSITORY, sync: false}      # with the migrations: https://github.com/acme/shop.git
      - {key: GIT_TOKEN, sync: false}
      - {key: DBBOT_BACKUPS, sync: false}         # s3://bucket/path
      - {key: AWS_ACCESS_KEY_ID, sync: false}
      - {key: AWS_SECRET_ACCESS_KEY, sync: false}
      - {key: STAGING_DATABASE_URL, sync: false}
      - {key: DBBOT_STAGING_BRANCH, sync: false}  # default: the repository's default branch
      - {key: DBBOT_VERCEL, sync: false}          # acme/web
      - {key: VERCEL_TOKEN, sync: false}
      - {key: NEON_API_KEY, sync: false}
      - {key: DBBOT_QUERY, sync: false}           # who can read rows: leads, everyone, or names in Slack
      - {key: DBBOT_HIDE, sync: false}            # more columns to hide: users.email
      - {key: DBBOT_NAME, sync: false}            # what people type. Default: the database's own name
      - {key: DBBOT_OPERATOR, sync: false}        # whom people ask for help. Default: the first lead
      - {key: DBBOT_HEALTH, sync: false}          # https://shop.example.com/api/health
      - {key: REDIS_URL, sync: false}             # dbbot checks it, and keeps its rate limits there
      - {key: DBBOT_ONE_LOGIN, sync: false}       # true: if DATABASE_URL cannot create roles, use it for everything
      - {key: DBBOT_STATISTICS, sync: false}      # true: create pg_stat_statements
      - {key: DBBOT_BREAK_GLASS, sync: false}     # true: a lead can approve alone, with a written reason
      - {key: DBBOT_COMMENTS, sync: false}        # true: comment on pull requests at GitHub
      - {key: DBBOT_STATUSES, sync: false}        # true: write commit statuses at GitHub
