slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads: {users: [U0LEE, U0MIA]}
policy:
  - environments: [production]
    read: {allow: [engineers, leads]}
    operate: {allow: [engineers]}
    change: {allow: [engineers], approve: {by: [leads], count: 1, within: 30m}}
    destroy: {allow: [engineers, leads], approve: {by: [leads], count: 1, within: 15m}}
  - environments: [staging]
    read: {allow: [everyone]}
databases:
  - name: shop
    environment: production
    url: ${SHOP_URL}
    channel: C0ORDERS
    migrations: {tool: "${SHOP_TOOL}", dir: "${SHOP_MIGRATIONS}", rehearse: false}
  - name: reporting
    environment: staging
    url: ${REPORTING_URL}
apps:
  - {name: web, database: shop, env: [DATABASE_URL, SESSION_SECRET, CHECKOUT_URL], sentry: shop-web, vercel: {project: shop-web}}
platform:
  vercel: {team: team_shop, api: "${VERCEL_API}"}
  sentry: {organization: shop, url: "${SENTRY_URL}"}
state: {url: "${DBBOT_STATE_URL}"}
redis: {url: "${REDIS_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
