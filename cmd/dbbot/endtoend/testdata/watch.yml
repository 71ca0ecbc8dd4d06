slack: {team: T0DEMO, channel: C0DBOPS}
groups:
  engineers: {usergroups: [S0ENGINEER]}
  leads: {users: [U0LEE, U0MIA]}
policy:
  - environments: [production]
    read: {allow: [engineers, leads]}
    operate: {allow: [engineers]}
    change: {allow: [engineers], approve: {by: [leads], count: 1, within: 30m}}
  - environments: ["*"]
    read: {allow: [everyone]}
databases:
  - name: orders
    environment: production
    url: ${ORDERS_URL}
    channel: C0ORDERS
  - name: reporting
    environment: staging
    url: ${REPORTING_URL}
    watch: {off: [all]}
status: {blocked_watch: 1ms, blocked_bad: 1ms}
watch: {call: [engineers]}
state: {url: "${DBBOT_STATE_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
log: {format: text}
