slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads: {users: [U0LEE, U0MIA]}
policy:
  - environments: ["*"]
    run: [rows, upkeep, rights]
    read: {allow: [everyone]}
    operate: {allow: [engineers]}
    destroy: {allow: [engineers], approve: {by: [leads], count: 1, within: 10m}}
databases:
  - {name: orders, environment: staging, url: "${ORDERS_URL}", migrate_url: "${ORDERS_OWNER_URL}"}
  - {name: reporting, environment: staging, url: "${REPORTING_URL}", migrate_url: "${REPORTING_OWNER_URL}"}
state: {url: "${DBBOT_STATE_URL}"}
redis: {url: "${REDIS_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
