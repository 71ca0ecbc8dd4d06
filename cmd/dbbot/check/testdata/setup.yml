policy:
  - environments: [production]
    operate: {allow: [everyone]}
    change: {allow: [everyone]}
    run: [rows]
    destroy: {allow: [everyone]}
databases:
  - name: shop
    environment: production
    url: ${SHOP_URL}
    migrate_url: ${SHOP_MIGRATE_URL}
    backup_url: ${SHOP_BACKUP_URL}
    restore_url: ${SHOP_RESTORE_URL}
    migrations: {tool: golang-migrate, dir: "${SHOP_MIGRATIONS}", rehearse: false}
    backup: {store: "file://${SHOP_STORE}", schedule: "0 3 * * *", verify: each}
state: {url: "${DBBOT_STATE_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
