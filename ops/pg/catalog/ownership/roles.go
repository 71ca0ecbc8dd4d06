package ownership

// ManagedRolesSQL selects the roles whose rights dbbot's setup or the provider manages: dbbot's logins, the provider's
// services and dashboard, its groups of administrators, and the temporary logins of Supabase's command line.
const ManagedRolesSQL = ProviderRolesSQL + `
  OR rolname ~ '^(dbbot|supabase|cli_login)_'
  OR rolname IN ('dbbot', 'dashboard_user', 'neon_superuser', 'rds_superuser', 'cloudsqlsuperuser', 'azure_pg_admin')`
