slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads: {usergroups: [S0LEADS]}
  support: {usergroups: [S0SUPPORT]}
  finance: {usergroups: [S0FINANCE]}
policy:
  - environments: [production]
    read: {allow: [engineers, leads, support]}
    destroy: {allow: [engineers], approve: {by: [leads], count: 2, within: 15m}}
  - environments: ["*"]
    read: {allow: [engineers, finance]}
databases:
  - {name: orders, environment: production, url: "${ORDERS_URL}", migrate_url: "${ORDERS_OWNER_URL}", channel: C0ORDERS}
  - {name: reporting, environment: staging, url: "${REPORTING_URL}"}
state: {url: "${DBBOT_STATE_URL}"}
redis: {url: "${REDIS_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
