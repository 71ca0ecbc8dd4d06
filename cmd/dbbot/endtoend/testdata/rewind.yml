slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads: {users: [U0LEE, U0MIA]}
policy:
  - environments: [production]
    read: {allow: [engineers, leads]}
    operate: {allow: [engineers]}
    change: {allow: [engineers], approve: {by: [leads], count: 1, within: 30m}, restore_point: before}
    destroy: {allow: [engineers, leads], approve: {by: [leads], count: 1, within: 15m}}
databases:
  - name: shop
    environment: production
    url: ${SHOP_URL}
    channel: C0ORDERS
    migrations: {tool: "${SHOP_TOOL}", dir: "${SHOP_MIGRATIONS}", rehearse: false}
    provider: neon://shop/main
  - name: kept
    environment: production
    url: ${SHOP_URL}
    backup_url: ${SHOP_KEEPER_URL}
    restore_url: ${SHOP_KEEPER_URL}
    channel: C0ORDERS
    migrations: {tool: "${SHOP_TOOL}", dir: "${SHOP_MIGRATIONS}", rehearse: false}
    backup: {store: "file://${SHOP_STORE}", verify: each}
  - name: stock
    environment: production
    url: ${SHOP_RDS_URL}
    channel: C0ORDERS
    migrations: {tool: "${SHOP_TOOL}", dir: "${SHOP_MIGRATIONS}", rehearse: false}
    provider: rds://eu-central-1/stock
platform:
  neon: {api: "${NEON_API}"}
  rds: {api: "${RDS_API}", key: "${RDS_KEY_ID}", secret: "${RDS_SECRET}"}
state: {url: "${DBBOT_STATE_URL}"}
redis: {url: "${REDIS_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
