slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads: {users: [U0LEE, U0MIA]}
policy:
  - environments: [production]
    run: off
    read: {allow: [engineers, leads]}
    change: {allow: [engineers], approve: {by: [leads], count: 1, within: 30m}}
databases:
  - name: shop
    environment: production
    url: ${SHOP_URL}
    channel: C0ORDERS
    migrations: {tool: golang-migrate, dir: db, git: {url: "${SHOP_REPOSITORY}"}, rehearse: rows}
state: {url: "${DBBOT_STATE_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
