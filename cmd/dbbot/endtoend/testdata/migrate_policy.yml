slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads: {users: [U0LEE, U0MIA]}
policy:
  - environments: [production]
    read: {allow: [engineers, leads]}
    operate: {allow: [engineers]}
    change:
      allow: [engineers]
      approve: {by: [leads], count: 1, severe: 2, within: 30m}
      backup: before
  - environments: [careful]
    read: {allow: [engineers]}
    change: {allow: [engineers], require_backup: 24h}
  - environments: [frozen]
    read: {allow: [engineers]}
    operate: {allow: [engineers], windows: {closed: [Sat, Sun, "${SHOP_TODAY}"]}}
    change: {allow: [engineers], windows: {zone: Europe/Berlin, closed: [Sat, Sun, "${SHOP_TODAY}"]}}
databases:
  - name: shop
    environment: production
    url: ${SHOP_URL}
    backup_url: ${SHOP_KEEPER_URL}
    restore_url: ${SHOP_KEEPER_URL}
    channel: C0ORDERS
    migrations: {tool: "${SHOP_TOOL}", dir: "${SHOP_MIGRATIONS}", rehearse: false}
    backup: {store: "file://${SHOP_STORE}", verify: each}
  - {name: careful, environment: careful, url: "${SHOP_URL}", channel: C0ORDERS, migrations: {tool: "${SHOP_TOOL}", dir: "${SHOP_MIGRATIONS}", rehearse: false}, backup: {store: "file://${SHOP_STORE}/careful"}}
  - {name: frozen, environment: frozen, url: "${SHOP_URL}", channel: C0ORDERS, migrations: {tool: "${SHOP_TOOL}", dir: "${SHOP_MIGRATIONS}", rehearse: false}}
state: {url: "${DBBOT_STATE_URL}"}
redis: {url: "${REDIS_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
