slack: {team: T0DEMO, channel: C0ORDERS}
groups: {leads: {users: [U0LEE]}}
policy:
  - environments: ["*"]
    read: {allow: [everyone]}
    operate: {allow: [everyone]}
    change: {allow: [everyone], approve: {by: [leads], count: 1, within: 30m}}
databases:
  - name: shop
    environment: production
    url: ${DATABASE_URL}
    migrate_url: ${DATABASE_URL}
    restore_url: ${DATABASE_URL}
    migrations: {tool: golang-migrate, dir: migrations}
    backup: {store: "${STORE}"}
state: {url: "${DBBOT_STATE_URL}"}
http: {listen: "${LISTEN}"}
