slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads: {users: [U0LEE, U0MIA]}
policy:
  - environments: [production]
    run: [rows]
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
    backup_url: ${SHOP_KEEPER_URL}
    restore_url: ${SHOP_KEEPER_URL}
    channel: C0ORDERS
    migrations: {tool: "${SHOP_TOOL}", dir: "${SHOP_MIGRATIONS}", rehearse: false}
    backup:
      store: "file://${SHOP_STORE}"
      schedule: "${SHOP_SCHEDULE}"
      notify: "${SHOP_NOTIFY}"
      keep: {last: 2}
      verify: each
  - name: reporting
    environment: staging
    url: ${REPORTING_URL}
state: {url: "${DBBOT_STATE_URL}"}
redis: {url: "${REDIS_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
