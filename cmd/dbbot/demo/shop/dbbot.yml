# The demo's own configuration: read by the same code, from the same kind of file, as yours will be.
slack: {team: T0DEMO, channel: C0DBOPS, sockets: 2}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads:     {usergroups: [S0LEADS]}
policy:                       # as dbbot init writes it, with queries turned on
  - environments: [staging]
    read: {allow: [everyone]}
    operate: {allow: [everyone]}
    change: {allow: [everyone]}
    destroy: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h}}
    run: [rows, upkeep]
    query: {allow: [engineers, leads]}
  - environments: ["*"]
    read: {allow: [everyone]}
    operate: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h, alone: true}}
    change: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h}}
    destroy: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h}}
    run: [rows, upkeep, rights, schema]
    query: {allow: [engineers, leads]}
databases:
  - name: shop
    environment: production
    url: ${SHOP_URL}
    migrate_url: ${SHOP_OWNER_URL}
    backup_url: ${SHOP_KEEPER_URL}
    restore_url: ${SHOP_ADMIN_URL}      # only a superuser can restore the extension, and the function that reads the log
    query_url: ${SHOP_QUERY_URL}
    hide: ["${HIDDEN_COLUMN}"]
    channel: C0ORDERS
    provider: "${SHOP_PROVIDER}"
    migrations: {tool: golang-migrate, dir: migrations, rehearse: rows, rehearsal_url: "${REHEARSAL_URL}", git: {url: "${REPOSITORY}"}}
    backup:
      store: file://${BACKUPS}
      schedule: "0 3 * * *"
      keep: {last: 3, daily: 7, weekly: 4}
      encrypt_to: ["${AGE_RECIPIENT}"]
      verify: each
    health: ["${SHOP_HEALTH}"]
    secrets: [{name: SESSION_SECRET, value: "${SHOP_SESSION_SECRET}"}]
  - name: reporting
    environment: staging
    url: ${REPORTING_URL}
    migrate_url: ${REPORTING_OWNER_URL}
    query_url: ${REPORTING_QUERY_URL}
    provider: "${REPORTING_PROVIDER}"
apps:
  - {name: web, database: shop, release: after migrations, env: [DATABASE_URL, CHECKOUT_URL], sentry: shop-web, vercel: {project: shop-web, team: team_shop}}
platform:
  vercel: {api: "${VERCEL_API}"}
  sentry: {organization: shop, url: "${SENTRY_URL}"}
  status_pages: ["${STATUS_PAGE}/api/v2/summary.json"]
  neon: {api: "${NEON_API}"}
  supabase: {api: "${SUPABASE_API}"}
  rds: {api: "${RDS_API}", key: "${RDS_KEY_ID}", secret: "${RDS_SECRET}"}
status:                       # a server that has just been started is no news here, and nobody should wait for the rest
  restart_watch: 1s
  idle_in_transaction_watch: 10s
  query_watch: 2min           # longer than the slow report, so that the shop is green after the first step
  blocked_bad: 5min           # so that the alarm about the forgotten transaction comes after the first step
check_every: 3s                # by default, dbbot notices a merge or a build within a minute
state: {url: ${DBBOT_STATE_URL}}
redis: {url: ${REDIS_URL}}
audit: {key: ${DBBOT_AUDIT_KEY}, every: 10m}
http:  {listen: 127.0.0.1:0}
log:   {level: warn}
