package emulator

import (
	"net/http"
	"slices"
)

// productionDomains returns the address that every project has, and the team's own domain.
func (v *Vercel) productionDomains() []string {
	domains := []string{v.Project + ".vercel.app"}
	if v.Domain != "" {
		domains = append(domains, v.Domain)
	}
	return domains
}

// listDomains emulates `getProjectDomains` in github.com/vercel/sdk. Without the filters, the answer also has a domain
// of a branch and a redirect.
func (v *Vercel) listDomains(r *http.Request) (int, any) {
	var list []any
	if r.URL.Query().Get("production") != "true" {
		list = append(list, map[string]any{"name": "staging.example.com", "verified": true, "gitBranch": "staging"})
	}
	if r.URL.Query().Get("redirects") != "false" {
		list = append(list, map[string]any{"name": "www.example.com", "verified": true, "redirect": v.Domain})
	}
	for _, name := range v.productionDomains() {
		list = append(list, map[string]any{"name": name, "verified": true, "projectId": v.projectID()})
	}
	return http.StatusOK, map[string]any{"domains": list, "pagination": map[string]any{"count": len(list), "next": nil, "prev": nil}}
}

// getAlias emulates `getAlias` in github.com/vercel/sdk. The production domains point to the live build
// (https://vercel.com/docs/deployments/promoting-a-deployment).
func (v *Vercel) getAlias(r *http.Request) (int, any) {
	domain := r.PathValue("alias")
	if v.liveID == "" || !slices.Contains(v.productionDomains(), domain) {
		return http.StatusNotFound, vercelFault("not_found", "The alias was not found.")
	}
	return http.StatusOK, map[string]any{
		"alias": domain, "deploymentId": v.liveID, "projectId": v.projectID(),
		"protectionBypass": map[string]any{UnrequestedSecret: map[string]any{"scope": "shareable-link"}},
	}
}
