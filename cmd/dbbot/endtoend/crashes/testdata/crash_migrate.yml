slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
policy:
  - environments: ["*"]
    run: [rows, upkeep, rights]
    read: {allow: [everyone]}
    change: {allow: [engineers]}
    destroy: {allow: [engineers]}
state: {url: "${DBBOT_STATE_URL}"}
redis: {url: "${REDIS_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
databases:
