// Package rds restores databases at Amazon RDS. It reads how far back an instance or an Aurora cluster can go, copies earlier data, and
// restores data in place. Amazon only restores into a new server, so a restore in place swaps the names of the new and the live server. The
// types have only the fields of Amazon's answers that dbbot needs. Start with rds.go.
package rds

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/amazon"
	"github.com/dbbot/dbbot/ops/platform/rest"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"
)

// Config names an instance or a cluster and has the credentials for it.
type Config struct {
	APIURL      string // default: Amazon's own address for the region
	Region      string
	Identifier  string // DB identifier; an instance in a cluster stands for the cluster
	Credentials *credentials.Credentials
	// Databases are the databases on this server in dbbot's configuration, because Amazon does not list databases.
	Databases []string
	UsedHost  string                 // the host to which dbbot connects
	WaitTimes restorepoint.WaitTimes // default: defaultWaitTimes

	KeyVariables string // for advice; default: Amazon's own variables
}

// Server is an instance or a cluster. It is safe for concurrent use. It implements restorepoint.Service, restorepoint.ResumableService and
// logsource.Service.
type Server struct {
	service   rest.Service
	config    Config
	waitTimes restorepoint.WaitTimes
}

// defaultWaitTimes allow for large servers, whose restore takes hours.
var defaultWaitTimes = restorepoint.WaitTimes{
	CheckInterval: 10 * time.Second, StoreTimeout: 20 * time.Minute, AppearTimeout: time.Minute,
	BusyTimeout: 20 * time.Minute, FinishTimeout: 4 * time.Hour,
}

// New returns the server without connecting to Amazon.
func New(c Config) *Server {
	c.Identifier = strings.ToLower(c.Identifier) // Amazon stores identifiers in lower case
	return &Server{config: c, waitTimes: cmp.Or(c.WaitTimes, defaultWaitTimes), service: rest.Service{
		Name: "Amazon", BaseURL: strings.TrimRight(cmp.Or(c.APIURL, amazon.ServiceURL("rds", c.Region)), "/"),
		SignRequest: func(r *http.Request, body []byte) error {
			return amazon.SignRequest(c.Credentials, r, body, "rds", c.Region)
		},
		TokenHint:   "dbbot's IAM user or role needs the rights listed in the documentation of restore points.",
		TokenSource: ops.TokenSource{Variable: cmp.Or(c.KeyVariables, amazon.KeyVariables), Kind: "access key"},
	}}
}

type serverState struct {
	live          server
	isHalfRenamed bool     // between the two renames of a restore, no server has the live name; then live is the one that lost it
	copies        []server // dbbot created these from the live server's data, or retained them after a restore
}

func (s *Server) readState(ctx context.Context) (state serverState, err error) {
	instances, err := s.listInstances(ctx)
	if err != nil {
		return state, err
	}
	servers, liveName := instances, s.config.Identifier
	live := serverIndex(instances, liveName)
	isInstance := live >= 0 && instances[live].ClusterID == ""
	if !isInstance {
		if live >= 0 {
			liveName = instances[live].ClusterID
		}
		servers, err = s.listClusters(ctx, instances)
		if err != nil {
			return state, err
		}
		live = serverIndex(servers, liveName)
		if live < 0 && serverIndex(instances, s.config.Identifier) < 0 {
			servers = append(servers, instances...) // a restore may have taken the name from a cluster or an instance
		}
	}
	if live < 0 {
		state.isHalfRenamed = true
		live = slices.IndexFunc(servers, func(srv server) bool {
			hasLostName := srv.tagValue(liveNameTag) == liveName && srv.tagValue(retainedNameTag) == srv.ID
			return hasLostName && serverIndex(servers, srv.tagValue(nextNameTag)) >= 0
		})
	}
	if live < 0 {
		return state, &ops.Error{
			Message: fmt.Sprintf("Amazon has no instance or cluster “%s” in %s.", ops.PrintableName(s.config.Identifier), ops.PrintableName(s.config.Region)),
			Hint:    "dbbot's operator sets provider: rds://region/name, with the DB identifier from the RDS console.",
		}
	}
	state.live = servers[live]
	for _, srv := range servers {
		isCopy := srv.ID != state.live.ID && srv.tagValue(liveNameTag) == liveName && restorepoint.IsCopyName(srv.ID)
		if isCopy && srv.Status != "deleting" {
			state.copies = append(state.copies, srv)
		}
	}
	if state.isHalfRenamed {
		state.copies = append(state.copies, state.live)
	}
	slices.SortFunc(state.copies, func(a, b server) int { return b.createdAt().Compare(a.createdAt()) })
	return state, nil
}

// serverIndex returns the position of the server with this identifier, or -1.
func serverIndex(servers []server, id string) int {
	return slices.IndexFunc(servers, func(srv server) bool { return id != "" && srv.ID == id })
}

// isSwappingNames reports whether a restore in place is exchanging the names of two servers.
func (s serverState) isSwappingNames() bool { return s.isHalfRenamed || s.live.isLosingLiveName() }

// liveName returns the name of the live server, even while a restore has taken the name from it.
func (s serverState) liveName() string {
	if s.isHalfRenamed {
		return s.live.tagValue(liveNameTag)
	}
	return s.live.ID
}

func (s *Server) ReadHistory(ctx context.Context) (restorepoint.History, error) {
	state, err := s.readState(ctx)
	if err != nil {
		return restorepoint.History{}, err
	}
	past := state.buildHistory()
	past.Databases, past.IsWholeServer = s.config.Databases, true
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() (err error) { past.Points, err = s.listRestorePoints(groupCtx, state.live); return err })
	group.Go(func() (err error) { past.EarliestMoment, err = s.earliestRestoreTime(groupCtx, state.live); return err })
	if err := group.Wait(); err != nil {
		return restorepoint.History{}, err
	}
	if past.EarliestMoment.IsZero() {
		past.LatestMoment = time.Time{}
	}
	live := state.live
	switch {
	case state.isSwappingNames():
		past.NoRestoreReason = "Amazon is still renaming the restored server to " + ops.PrintableName(state.liveName()) +
			". This takes about 20 minutes."
		past.NoCopyReason, past.NewPointKind = past.NoRestoreReason, restorepoint.NoPoint
	case live.Status == "stopped": // https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/USER_StopInstance.html
		past.NoRestoreReason = "Amazon cannot rename " + past.Scope + " while it is stopped. Start it in the RDS console first."
	case live.IsCluster && !live.isAurora() && live.IsPublic:
		past.NoRestoreReason = "Amazon cannot move the public address of " + past.Scope + " to another cluster."
	case live.IsCluster && (live.ID != s.config.Identifier || live.hasMemberHost(s.config.UsedHost)):
		past.NoRestoreReason = "dbbot connects to one instance of " + past.Scope + ", which would keep the current data. " +
			"dbbot's operator sets provider to the cluster's name, and url to the cluster's address."
	}
	return past, nil
}

// buildHistory returns the part of the result of ReadHistory that follows from n without further requests.
func (s serverState) buildHistory() restorepoint.History {
	kind := "instance"
	if s.live.IsCluster {
		kind = "cluster"
	}
	past := restorepoint.History{
		Service: "Amazon RDS", Scope: "the " + kind + " " + rest.PrintableFirstLine(s.liveName(), maxNameLength),
		LatestMoment: s.live.LatestRestoreTime, RetainsPresentState: true, NewPointKind: restorepoint.SnapshotPoint,
		CopyCost: "The copy takes from ten minutes to hours, depending on its size. It costs as much as the live " + kind + " until it is deleted.",
		OutageWarning: "Amazon restores into a new " + kind + ". " +
			"This takes from ten minutes to hours, and the live one stays in use. " +
			"Then both swap names, and the database is unreachable for about 20 minutes. Its address stays the same. " +
			"Passwords changed since then are the old ones again. " +
			"Data written before the swap stays only in the previous server. " +
			"All databases on the server are restored, even those that dbbot does not know. " +
			"Read replicas stay with the previous server.",
	}
	if s.live.HasIAMLogin { // https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/UsingWithRDS.IAMDBAuth.IAMPolicy.html
		resourceID := rest.PrintableFirstLine(s.live.ResourceID, maxNameLength)
		past.OutageWarning += " Applications with IAM login are then locked out: their policy names " + resourceID +
			", and the " + kind + " gets another resource id. Allow dbuser:*/… in the policy before anyone approves this."
	}
	if s.live.MasterSecretARN != "" {
		past.OutageWarning += " Secrets Manager stores the master password, but not for the restored " + kind + ". Turn that on again afterwards."
	}
	if s.live.RetentionDays > 0 {
		past.NewPointKind = restorepoint.TimePoint
	}
	for _, srv := range s.copies {
		hasNoInstance := srv.isAurora() && len(srv.Members) == 0
		found := restorepoint.Copy{Name: srv.ID, CreatedAt: srv.createdAt(), IsBeingCreated: !srv.isReady() || hasNoInstance}
		if len(srv.Hosts) > 0 && !found.IsBeingCreated {
			found.Host = srv.Hosts[0]
		}
		if srv.IsProtected { // it was the live server, which was protected
			found.NoDeleteReason = "it has deletion protection. Turn that off in the RDS console first."
		}
		past.Copies = append(past.Copies, found)
	}
	retainedName := s.live.tagValue(retainedNameTag)
	if s.live.isLosingLiveName() && !past.HasCopy(retainedName) { // Amazon will rename it within minutes, and nothing can stop that
		past.Copies = append([]restorepoint.Copy{{Name: retainedName, CreatedAt: s.live.createdAt()}}, past.Copies...)
	}
	return past
}

const maxNameLength = 63 // of an identifier
