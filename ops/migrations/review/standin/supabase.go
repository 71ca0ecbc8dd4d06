package standin

import _ "embed"

//go:embed sql/supabase.sql
var supabaseSQL string

// BuildSupabaseSQL gives an empty database the schemas of a new Supabase project.
func BuildSupabaseSQL() string {
	return supabaseSQL + BuildInstallSQL(Extension{Name: "supabase_vault", Schema: "vault"})
}
