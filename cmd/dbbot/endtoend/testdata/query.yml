slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads: {users: [U0LEE, U0MIA]}
policy:
  - environments: [production]
    read: {allow: [engineers, leads]}
    query: {allow: [engineers]}
    export: {allow: [engineers]}
    run: [rows]
    change: {allow: [engineers], approve: {by: [leads], count: 1, within: 30m}}
  - environments: [development]
    read: {allow: [everyone]}
    query: {allow: [engineers]}
    operate: {allow: [everyone]}
    change: {allow: [everyone]}
    run: [rows]
  - environments: ["*"]
    read: {allow: [everyone]}
databases:
  - name: shop
    environment: production
    url: ${SHOP_URL}
    migrate_url: ${SHOP_URL}
    query_url: ${SHOP_QUERY_URL}
    hide: [users.email]
    channel: C0ORDERS
    migrations: {tool: "${SHOP_TOOL}", dir: "${SHOP_MIGRATIONS}", rehearse: false}
  - name: trial
    environment: development
    url: ${SHOP_URL}
    migrate_url: ${SHOP_URL}
    backup_url: ${SHOP_KEEPER_URL}
    restore_url: ${SHOP_KEEPER_URL}
    query_url: ${SHOP_QUERY_URL}
    hide: [users.email]
    channel: C0ORDERS
    backup: {store: "file://${SHOP_STORE}", verify: never}
  - name: reporting
    environment: staging
    url: ${REPORTING_URL}
state: {url: "${DBBOT_STATE_URL}"}
redis: {url: "${REDIS_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
