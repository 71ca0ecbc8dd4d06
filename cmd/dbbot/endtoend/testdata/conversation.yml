slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads: {users: [U0LEE, U0MIA]}
policy:
  - environments: [production]
    read: {allow: [engineers, leads]}
    operate: {allow: [engineers]}
    change: {allow: [engineers], approve: {by: [leads], count: 1, within: 30m}}
    destroy: {allow: [engineers, leads], approve: {by: [leads], count: 2, within: 15m, break_glass: true}}
  - environments: ["*"]
    read: {allow: [everyone]}
    operate: {allow: [engineers]}
    destroy: {allow: [engineers, leads], approve: {by: [leads], count: 1, within: 12s, alone: true}}
databases:
  - name: orders
    environment: production
    url: ${ORDERS_URL}
    migrate_url: ${ORDERS_OWNER_URL}
    channel: C0ORDERS
    health: ["${SHOP_HEALTH}"]
  - name: reporting
    environment: staging
    url: ${REPORTING_URL}
    migrate_url: ${REPORTING_OWNER_URL}
state: {url: "${DBBOT_STATE_URL}"}
redis: {url: "${REDIS_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
