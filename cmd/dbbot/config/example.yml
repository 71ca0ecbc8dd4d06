# dbbot.yml: all settings. Only databases is required. `dbbot check` shows errors and how to fix them.
#
# Do not write secrets into this file. dbbot replaces ${NAME} with the variable NAME, or with the content of the file that
# NAME_FILE names. If the variable is empty, dbbot ignores an optional setting. dbbot always reads SLACK_BOT_TOKEN (xoxb-…),
# SLACK_APP_TOKEN (xapp-…) and the variables in the comments below, such as GIT_TOKEN.

slack:
  team: T0123456              # dbbot refuses other workspaces. Default: the bot token's workspace
  channel: C0DBOPS            # for messages that are not about one database
  sockets: 2                  # number of connections, 1 to 5

groups:                       # people in the policy: Slack user groups and single users
  engineers: {usergroups: [S0ENGINEER], users: [U0ENGINEER]}
  leads:     {users: [U0LEADONE, U0LEADTWO, U0LEADSIX]}    # three people, because two others must approve
operator: U0LEADONE           # /db help and /db whoami tell people to ask this person. Default: nobody

# dbbot uses the first entry that names the environment, and refuses everything that this entry does not allow. `everyone`
# means all full members of the workspace: no guests, no bots, nobody from outside. Without a policy, everyone can ask
# questions, and nobody can change anything.
policy:
  - environments: [production]
    read:    {allow: [everyone], private: false}    # true: nobody can share answers
    query:   {allow: [engineers]}                   # who can read rows with /db query. Default: nobody
    export:  {allow: [leads]}                       # who of them can get rows as a CSV file, which Slack keeps. Default: nobody
    operate: {allow: [engineers]}
    change:
      allow: [engineers]
      approve: {by: [leads], count: 1, severe: 2, within: 30m}    # severe: approvals if the linter finds something severe
      windows: {zone: Europe/Berlin, closed: ["Fri 16:00-24:00", "Sat", "Sun", "2026-12-20..2027-01-02"]}    # no changes at these times
      require_backup: 24h     # maximum age of the verified backup before a migration. Or backup: before, to take a new one
      # backup: never         # by default, a change that may lose values first takes a backup, or makes a restore point
      restore_point: before   # before each migration, make a restore point at the provider, or take a backup
    destroy: {allow: [leads],     approve: {by: [leads], count: 2, within: 15m}}
    run: [rows, upkeep]       # statements for /db run: rows, upkeep, rights, schema. values: show text keys.
                              # Default: off in production, and elsewhere only with an approval
    restore_into: operate     # risk of a restore into a new database. Default: operate
  - environments: ["*"]
    read:    {allow: [everyone]}
    operate: {allow: [engineers]}
    change:  {allow: [engineers]}
    destroy: {allow: [engineers], approve: {by: [engineers, leads], count: 1}}
    # Under approve, you can add:
    #   alone: true          approvers need nobody else for their own requests
    #   break_glass: true    one approver can approve alone, also for their agent. All approvers get the reason

databases:
  - name: shop                             # what people type
    environment: production                # selects the policy
    url: ${DATABASE_URL}                   # for questions. It needs pg_monitor, and pg_signal_backend to end sessions
    migrate_url: ${SHOP_MIGRATE_URL}       # optional: the owner's role, direct or through a session pooler
    backup_url: ${SHOP_BACKUP_URL}         # optional: a role with pg_read_all_data
    restore_url: ${SHOP_RESTORE_URL}       # optional: a role that can create databases. Default: migrate_url
    # query_url: ${SHOP_QUERY_URL}         # optional: a role of its own for /db query
    # hide: [users.email]                  # columns that /db query does not show. Passwords and tokens are hidden by their names
    # show: [files.path_tokens]            # columns that /db query shows although their names look secret
    channel: C0ORDERS                      # for messages about this database, and questions that name none
    migrations:                            # tool: golang-migrate, prisma, drizzle, supabase, goose or dbmate
      tool: golang-migrate
      dir: ./migrations                    # relative to this file
      # git:                               # if dir is in a repository, not on this machine
      #   url: https://github.com/acme/shop.git    # or git@github.com:acme/shop.git, or a folder
      #   branch: main                     # default: the repository's default branch
      #   user: x-access-token             # the token's user. Default: what the host expects
      #   token: ${GIT_TOKEN}              # default: GIT_TOKEN. It must be able to read the contents
      #   key: ${GIT_SSH_KEY}              # a deploy key. Default: GIT_SSH_KEY
      #   github_api: https://api.github.com    # if url is an alias for GitHub. Default: from url
      #   quiet: true                      # after a merge, post a card only if a release waits for it
      #   comments: true                   # comment on pull requests at GitHub. The token needs Pull requests: write
      #   statuses: true                   # commits at GitHub are pending until their migrations have run. Needs Commit statuses: write
      # table: public.schema_migrations    # the tool's history table. Default: the tool's own default
      rehearse: true                       # first run them in a scratch database. rows: also on a copy of real rows. false: never.
                                           # Default: like true, but only on a temporary server
      # rehearsal_url: ${SHOP_BRANCH}      # another server, or a branch, for the scratch database
    backup:
      store: file:///var/backups/shop      # or s3://bucket/path?region=…&endpoint=…, gs://…, azblob://…
      schedule: "0 3 * * *"                # minute, hour, day, month, weekday
      zone: Europe/Berlin                  # time zone of schedule and keep. Default: UTC
      keep: {last: 3, daily: 7, weekly: 4, monthly: 6, yearly: 2}    # without last: also all backups of the last 3 days
      encrypt_to: ["${SHOP_AGE_KEY}"]      # public keys from age-keygen. Add a second one that you keep offline
      # identity: ${SHOP_AGE_IDENTITY}     # private key, to verify and restore. Default: DBBOT_AGE_IDENTITY
      verify: each                         # restore into a scratch database: each, daily, weekly, never
      notify: failures                     # or all (default): also post successful backups
      limit: 26h                           # maximum age of the latest verified backup. Default: by the schedule
      digest: "0 9 * * 1"                  # optional: schedule of the weekly summary
      # parallel: 4                        # jobs of pg_dump, with a temporary copy on disk. Default: 1, without a copy
      # without_rows: [request_logs]       # tables whose rows are not saved. A restore creates them empty
      # pgbackrest: {stanza: main}         # also show the backups of pgBackRest
    # provider: neon://late-river-1234/main    # neon://project/branch, rds://region/name or supabase://ref
    # disk_size: 20GB                      # of its server. Copies, restores and verifications must fit on it
    health: [https://shop.example.com/api/health]    # the application's endpoints for /db health
    # sleeps: true                         # connect only on request, so that the service can pause the database. Default: Neon only
    secrets:                               # the application's secrets. /db check finds missing, short and well-known ones
      - {name: JWT_SECRET, value: "${JWT_SECRET}", least: 32}    # least: minimum length. Default: 32

# apps:                                  # applications for /db deploy
#   - name: web                          # what people type
#     database: shop                     # its policy, channel and migrations apply. Default: the only database
#     release: after migrations          # builds go live after their migrations. Default: at once
#     sentry: web                        # the slug of its project at Sentry, for new errors
#     env: [DATABASE_URL]                # required variables, for /db env
#     vercel:
#       project: web                     # the project's name or id at Vercel
#       # team: acme                     # default: platform.vercel.team
#       # token: ${WEB_VERCEL_TOKEN}     # a token for this project. Default: platform.vercel.token
#       # staged: true                   # dbbot promotes each build, instead of answering a Deployment Check
# platform:                              # access to other services. api: replaces a service's address
#   vercel: {team: acme, token: "${VERCEL_TOKEN}"}    # default: VERCEL_TOKEN
#   sentry:                              # default: SENTRY_AUTH_TOKEN. environments: only errors from these
#     {organization: acme, url: https://de.sentry.io, token: "${SENTRY_AUTH_TOKEN}", environments: [production, vercel-production]}
#   status_pages: [neon, vercel]         # show their incidents. Also sentry, supabase, upstash, or a page's address
#   neon: {token: "${NEON_API_KEY}"}     # default: NEON_API_KEY
#   supabase: {token: "${SUPABASE_ACCESS_TOKEN}"}    # default: SUPABASE_ACCESS_TOKEN
#   rds: {key: "${RDS_KEY_ID}", secret: "${RDS_SECRET}"}    # default: Amazon's default credentials

state: {url: ${DBBOT_STATE_URL}}         # dbbot's own tables, without a pooler. Default: DBBOT_STATE_URL, otherwise
                                         # dbbot's own PostgreSQL server. If that cannot serve, the first database
audit:
  key: ${DBBOT_AUDIT_KEY}                # signs the audit log: openssl rand -hex 32. Do not store it in the database
  file: /var/lib/dbbot/checkpoints       # optional: checkpoints, which show if the newest entries were removed
  channel: C0DBOPS                       # channel for the checkpoints. Default: slack.channel
  every: 1h                              # time between two checkpoints
redis: {url: ${REDIS_URL}}               # shared rate limits of several instances. Default: none
http:                                    # /healthz /readyz /metrics
  listen: 127.0.0.1:9180
  agents: https://dbbot.example.com/mcp  # address for coding agents, at your proxy with TLS. Default: none
log:   {format: text, level: info}       # format: text or json. level: debug, info, warn or error
check_every: 1min                        # time between two checks of databases, merges and builds: 1s to 1min. Each
                                         # check also calls Vercel and your git server, which limit requests
heartbeat_url: ${DBBOT_HEARTBEAT_URL:-}  # secret address at Healthchecks, Better Stack or Uptime Kuma. dbbot calls it
                                         # every minute while it is ready and no backup is overdue. Default: none
temporary_server: true                   # rehearse migrations and verify backups in a temporary PostgreSQL on this
                                         # machine. Rows reach its disk meanwhile. false: use the live server

# Limits for a warning (watch) and for critical (bad). These are the defaults. A database can have its own `status`, which takes
# precedence.
status:
  connections_watch: 75                  # per cent of the connections in use
  connections_bad: 90
  load_watch: 3                          # average number of busy sessions. Raise both for a server with many processors
  load_bad: 8
  # With their defaults, query_watch, transaction_watch and idle_in_transaction_watch give only a note for a session
  # that blocks nobody. Any other value warns of every session.
  query_watch: 1min                      # age of a running query
  query_bad: 5min                        # only if it blocks another session
  transaction_watch: 5min                # age of an open transaction
  transaction_bad: 1h
  idle_in_transaction_watch: 1min
  idle_in_transaction_bad: 5min
  blocked_watch: 1s                      # how long a session has been blocked
  blocked_bad: 1min
  replication_lag_watch: 5s
  replication_lag_bad: 1min
  replication_bytes_watch: 50MB          # WAL that a replica has not replayed yet
  replication_bytes_bad: 100MB
  slot_bytes_bad: 10GB                   # WAL kept for a replication slot or a slow archive
  # size_bad: 100GB                      # size of the database. PostgreSQL does not know the size of its disk
  transaction_ids_watch: 50              # per cent used
  transaction_ids_bad: 75
  # cache_hits_watch: 99                 # minimum per cent of blocks from the cache. By default, no warning
  cache_hits_min_reads: 10000            # no warning with fewer blocks from disk
  # rollbacks_watch: 10                  # per cent of the transactions. By default, no warning
  rollbacks_min: 100                     # no warning with fewer transactions
  requested_checkpoints_watch: 50        # per cent of the checkpoints
  requested_checkpoints_min: 10          # no warning with fewer checkpoints
  temp_bytes_per_hour_watch: 1GB         # temporary files
  restart_watch: 10min                   # warn if the server started less than this ago

# dbbot posts alarms in the database's channel. /db watch lists every rule. A database can have its own `watch`, which takes
# precedence.
watch:
  off: []                                # rules to turn off: all, unreachable, connections, blocked, idle_in_transaction, health,
                                         # replication, size, transaction_ids, migration, backup_late, backup_age, backup_odd,
                                         # backup_store, backup_room, load, failing, limit, limit_reached, release, task,
                                         # wiped, drift, privilege, backup_key, crash, critical, setup
  call: [engineers]                      # groups to mention in a new alarm. Default: none
