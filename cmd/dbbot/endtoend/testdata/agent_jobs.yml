slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads: {users: [U0LEE, U0MIA]}
policy:
  - environments: [production]
    run: [rows, upkeep]
    read: {allow: [engineers, leads]}
    query: {allow: [engineers]}
    operate: {allow: [engineers], approve: {by: [leads], count: 1}}
    change: {allow: [engineers], approve: {by: [leads], count: 1, within: 30m}}
    destroy: {allow: [engineers], approve: {by: [leads], count: 1, within: 15m}}
databases:
  - name: shop
    environment: production
    url: ${SHOP_URL}
    migrate_url: ${SHOP_URL}
    query_url: ${SHOP_QUERY_URL}
    backup_url: ${SHOP_KEEPER_URL}
    restore_url: ${SHOP_KEEPER_URL}
    hide: [customers.email]
    channel: C0ORDERS
    migrations: {tool: golang-migrate, dir: db, git: {url: "${SHOP_REPOSITORY}", quiet: true}}
    backup: {store: "file://${SHOP_STORE}"}
state: {url: "${DBBOT_STATE_URL}"}
redis: {url: "${REDIS_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
