package vercel

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/dbbot/dbbot/ops/platform/rest"
)

// maxTriedDomains limits the search for a domain that points to a deployment.
const maxTriedDomains = 5

// findLiveDeployment returns a production domain and the deployment that it points to. Both are empty if no domain
// points to one.
func (p *Project) findLiveDeployment(ctx context.Context) (domain, deployment string, _ error) {
	domains, err := p.listProductionDomains(ctx)
	if err != nil {
		return "", "", err
	}

	for _, name := range domains[:min(len(domains), maxTriedDomains)] {
		var alias struct{ DeploymentID rest.LenientText }
		err := p.service.Get(ctx, "/v4/aliases/"+url.PathEscape(name), nil, &alias)
		if err != nil && rest.RefusalStatus(err) != http.StatusNotFound {
			return "", "", err
		}
		if alias.DeploymentID != "" {
			return name, string(alias.DeploymentID), nil
		}
	}
	return "", "", nil
}

// listProductionDomains returns the team's own domains before those at vercel.app. Vercel documents that checks and
// rollbacks apply to the former.
func (p *Project) listProductionDomains(ctx context.Context) ([]string, error) {
	var answer struct {
		Domains []struct {
			Name     rest.LenientText
			Verified bool
		}
	}
	query := url.Values{"production": {"true"}, "redirects": {"false"}, "limit": {"100"}}
	if err := p.service.Get(ctx, "/v9/projects/"+url.PathEscape(p.name)+"/domains", query, &answer); err != nil {
		return nil, p.explainNotFound(err)
	}

	var own, atVercel []string
	for _, domain := range answer.Domains {
		switch name := string(domain.Name); {
		case !domain.Verified:
		case strings.HasSuffix(name, ".vercel.app"):
			atVercel = append(atVercel, name)
		default:
			own = append(own, name)
		}
	}
	return append(own, atVercel...), nil
}

// LiveViews has the ids of the deployments that two of Vercel's answers name for production. Each may be empty.
type LiveViews struct {
	Domain   string
	ByDomain string // the domain points to it, so dbbot calls it live
	ByTarget string // targets.production of the project: the newest build, even if it has failed or waits
}

// ReadLiveViews lets an operator compare Vercel's answers.
func (p *Project) ReadLiveViews(ctx context.Context) (LiveViews, error) {
	var project struct {
		Targets struct{ Production struct{ ID rest.LenientText } }
	}
	if err := p.service.Get(ctx, "/v9/projects/"+url.PathEscape(p.name), nil, &project); err != nil {
		return LiveViews{}, p.explainNotFound(err)
	}

	domain, deployment, err := p.findLiveDeployment(ctx)
	return LiveViews{Domain: domain, ByDomain: deployment, ByTarget: string(project.Targets.Production.ID)}, err
}
