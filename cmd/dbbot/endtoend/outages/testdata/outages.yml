slack: {team: T0DEMO, channel: C0ORDERS}
groups:
  leads: {users: [U0LEE, U0MIA]}
policy:
  - environments: [production]
    read: {allow: [everyone]}
    operate: {allow: [leads]}
    change: {allow: [everyone], approve: {by: [leads], count: 1}}
databases:
  - name: shop
    environment: production
    url: ${READER_URL}
    migrate_url: ${OWNER_URL}
    provider: neon://shop/main
    sleeps: true
    migrations: {tool: drizzle, dir: drizzle, git: {url: "${GIT_URL}", branch: main, github_api: "${GITHUB_API}"}, rehearse: false}
    backup: {store: "${STORE}", schedule: "${SCHEDULE}", verify: never}
apps:
  - {name: web, release: after migrations, vercel: {project: web}}
platform:
  vercel: {team: team_1, api: "${VERCEL_API}"}
  neon: {api: "${NEON_API}"}
status: {blocked_watch: 1s, blocked_bad: 1s}
watch: {off: [connections, load, idle_in_transaction]}    # all rows of the test share a server
state: {url: "${DBBOT_STATE_URL}"}
redis: {url: "${REDIS_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}", channel: C0DBOPS}
http: {listen: "127.0.0.1:0"}
log: {format: text}
