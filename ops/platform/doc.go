// Package platform groups the clients of the services around a database: Vercel, Neon, Supabase, Amazon RDS and Sentry.
// It has no code of its own. Begin with restorepoint/restorepoint.go, a contract that several providers fulfil.
// Package rest makes their calls.
package platform
