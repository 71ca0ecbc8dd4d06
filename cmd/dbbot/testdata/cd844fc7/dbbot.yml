# The configuration of dbbot. `dbbot example` explains every setting, and `dbbot check` finds problems.
# dbbot reads ${NAME} from the environment, or from the file NAME in the folder credentials.
databases:
  - name: shop
    environment: production
    url: ${SHOP_DATABASE_URL}
    migrate_url: ${MIGRATE_URL}
    # To also try migrations on the rows of the newest backup, add rehearse: rows, and rehearsal_url with another server.
    migrations: {tool: golang-migrate, dir: "/srv/shop/migrations", rehearse: true}
    backup_url: ${BACKUP_URL}
    restore_url: ${RESTORE_URL}
    backup: {store: "file:///srv/shop/backups", schedule: "0 3 * * *", keep: {daily: 7, weekly: 4}, verify: each, digest: "0 9 * * 1"}
groups:
  leads: {users: [U0LEE]}
policy:
  - environments: ["*"]
    read: {allow: [everyone]}
    operate: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h, alone: true}}
    change: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h}}
    destroy: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h}}
    run: [rows, upkeep, rights, schema]
slack: {channel: C0ORDERS}
operator: U0LEE
