package rds

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/platform/rest"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
)

// Tags of the servers that dbbot created or renamed.
const (
	liveNameTag     = "dbbot:of"    // the name of the live server
	createdAtTag    = "dbbot:since" // when dbbot created or renamed the server
	retainedNameTag = "dbbot:kept"  // the name that the live server gets when another one replaces it
	nextNameTag     = "dbbot:next"  // the name of the server that replaces it
)

// commonFields have the same names in Amazon's answers about instances and clusters.
type commonFields struct {
	Engine            string
	RetentionDays     int       `xml:"BackupRetentionPeriod"`
	LatestRestoreTime time.Time `xml:"LatestRestorableTime"`
	IsPublic          bool      `xml:"PubliclyAccessible"`
	IsProtected       bool      `xml:"DeletionProtection"`
	MultiAZ           bool
	HasIAMLogin       bool     `xml:"IAMDatabaseAuthenticationEnabled"`
	MasterSecretARN   string   `xml:"MasterUserSecret>SecretArn"` // empty unless Secrets Manager stores the master password
	SecurityGroups    []string `xml:"VpcSecurityGroups>VpcSecurityGroupMembership>VpcSecurityGroupId"`
	StorageType       string   `xml:"StorageType"`
	IOPS              string   `xml:"Iops"`
	Throughput        string   `xml:"StorageThroughput"`
	StorageGiB        int      `xml:"AllocatedStorage"`
	LogExports        []string `xml:"EnabledCloudwatchLogsExports>member"`
	Tags              []tag    `xml:"TagList>Tag"`
}

// server is a cluster or an instance, which may belong to a cluster.
type server struct {
	commonFields
	ID                   string   `xml:"DBInstanceIdentifier"`
	ARN                  string   `xml:"DBInstanceArn"`
	ResourceID           string   `xml:"DbiResourceId"` // does not change with the name
	Status               string   `xml:"DBInstanceStatus"`
	PendingName          string   `xml:"PendingModifiedValues>DBInstanceIdentifier"` // after a rename that Amazon has not finished
	ClusterID            string   `xml:"DBClusterIdentifier"`                        // the cluster to which an instance belongs
	Class                string   `xml:"DBInstanceClass"`
	Hosts                []string `xml:"Endpoint>Address"`
	Port                 string   `xml:"Endpoint>Port"`
	SubnetGroup          string   `xml:"DBSubnetGroup>DBSubnetGroupName"`
	ParameterGroup       string   `xml:"DBParameterGroups>DBParameterGroup>DBParameterGroupName"`
	CertificateAuthority string   `xml:"CACertificateIdentifier"`
	MaxStorageGiB        string   `xml:"MaxAllocatedStorage"` // the limit for automatic growth of the storage

	IsCluster           bool      `xml:"-"`
	EarliestRestoreTime time.Time `xml:"-"` // only for clusters
	MinCapacity         string    `xml:"-"` // of Aurora Serverless v2
	MaxCapacity         string    `xml:"-"`
	Members             []server  `xml:"-"` // the instances of a cluster, the writer first
}

func (s server) tagValue(key string) string {
	found, _ := ops.Find(s.Tags, func(t tag) bool { return t.Key == key })
	return found.Value
}

// apiKind is the word for the server in the names of actions and parameters.
func (s server) apiKind() string {
	if s.IsCluster {
		return "DBCluster"
	}
	return "DBInstance"
}

// createdAt returns when dbbot created or renamed the server. While Amazon creates a server, its tags may be missing; then the result is
// the present.
func (s server) createdAt() time.Time {
	at, err := time.Parse(time.RFC3339, s.tagValue(createdAtTag))
	if err != nil {
		return time.Now().UTC()
	}
	return at
}

// isAurora reports whether s is an Aurora cluster, to which dbbot has to add instances. Other clusters have three instances that Amazon
// creates.
func (s server) isAurora() bool { return s.IsCluster && strings.HasPrefix(s.Engine, "aurora") }

func (s server) isBeingRenamed() bool { return s.Status == "renaming" || s.PendingName != "" }

// isLosingLiveName reports whether a restore is renaming the live server s, so that another server can get its name.
func (s server) isLosingLiveName() bool {
	return s.isBeingRenamed() && s.tagValue(retainedNameTag) != "" && s.tagValue(retainedNameTag) != s.ID
}

// isReady reports whether Amazon has finished all work on the server and its members.
func (s server) isReady() bool {
	return s.Status == statusAvailable && !slices.ContainsFunc(s.Members, func(m server) bool { return m.Status != statusAvailable })
}

const statusAvailable = "available"

// isBroken reports whether the server is in a state that does not end by itself.
func (s server) isBroken() bool {
	finalStatuses := []string{
		"failed", "restore-error", "incompatible-restore", "incompatible-network", "incompatible-parameters",
		"inaccessible-encryption-credentials", "storage-full",
	}
	hasFinalStatus := func(srv server) bool { return slices.Contains(finalStatuses, srv.Status) }
	return hasFinalStatus(s) || slices.ContainsFunc(s.Members, hasFinalStatus)
}

// listInstances reads all instances in the region, because Amazon cannot filter by dbbot's tags.
func (s *Server) listInstances(ctx context.Context) (instances []server, _ error) {
	err := readAllPages(newActionForm("DescribeDBInstances"), func(form url.Values) (string, error) {
		var answer struct {
			Marker    string   `xml:"DescribeDBInstancesResult>Marker"`
			Instances []server `xml:"DescribeDBInstancesResult>DBInstances>DBInstance"`
		}
		err := s.sendQuery(ctx, form, &answer)
		instances = append(instances, answer.Instances...)
		return answer.Marker, err
	})
	return instances, err
}

// listClusters reads all clusters in the region and adds their members from instances.
func (s *Server) listClusters(ctx context.Context, instances []server) (clusters []server, _ error) {
	err := readAllPages(newActionForm("DescribeDBClusters"), func(form url.Values) (string, error) {
		var answer struct {
			Marker   string `xml:"DescribeDBClustersResult>Marker"`
			Clusters []struct {
				commonFields
				ID         string    `xml:"DBClusterIdentifier"`
				ARN        string    `xml:"DBClusterArn"`
				Resource   string    `xml:"DbClusterResourceId"`
				Status     string    `xml:"Status"`
				Renamed    string    `xml:"PendingModifiedValues>DBClusterIdentifier"`
				Class      string    `xml:"DBClusterInstanceClass"`
				Host       string    `xml:"Endpoint"`
				Port       string    `xml:"Port"`
				Reader     string    `xml:"ReaderEndpoint"`
				Subnets    string    `xml:"DBSubnetGroup"`
				Parameters string    `xml:"DBClusterParameterGroup"`
				Earliest   time.Time `xml:"EarliestRestorableTime"`
				Least      string    `xml:"ServerlessV2ScalingConfiguration>MinCapacity"`
				Most       string    `xml:"ServerlessV2ScalingConfiguration>MaxCapacity"`
				Members    []struct {
					ID     string `xml:"DBInstanceIdentifier"`
					Writes bool   `xml:"IsClusterWriter"`
				} `xml:"DBClusterMembers>DBClusterMember"`
			} `xml:"DescribeDBClustersResult>DBClusters>DBCluster"`
		}
		err := s.sendQuery(ctx, form, &answer)
		for _, c := range answer.Clusters {
			cluster := server{
				commonFields: c.commonFields, IsCluster: true, ID: c.ID, ARN: c.ARN, ResourceID: c.Resource, Status: c.Status,
				PendingName: c.Renamed, Class: c.Class, Hosts: []string{c.Host, c.Reader}, SubnetGroup: c.Subnets, ParameterGroup: c.Parameters,
				EarliestRestoreTime: c.Earliest, MinCapacity: c.Least, MaxCapacity: c.Most, Port: c.Port,
			}
			for _, m := range c.Members {
				i := serverIndex(instances, m.ID)
				switch {
				case i < 0:
				case m.Writes:
					cluster.Members = slices.Insert(cluster.Members, 0, instances[i])
				default:
					cluster.Members = append(cluster.Members, instances[i])
				}
			}
			clusters = append(clusters, cluster)
		}
		return answer.Marker, err
	})
	return clusters, err
}

func (s server) hasMemberHost(host string) bool {
	return host != "" && slices.ContainsFunc(s.Members, func(m server) bool { return slices.Contains(m.Hosts, host) })
}

// earliestRestoreTime returns the first moment that can be restored, or zero if Amazon keeps no backups.
func (s *Server) earliestRestoreTime(ctx context.Context, live server) (time.Time, error) {
	if live.IsCluster || live.RetentionDays == 0 {
		return live.EarliestRestoreTime, nil
	}
	var answer struct {
		Windows []time.Time `xml:"DescribeDBInstanceAutomatedBackupsResult>DBInstanceAutomatedBackups>DBInstanceAutomatedBackup>RestoreWindow>EarliestTime"`
	}
	err := s.sendQuery(ctx, newActionForm("DescribeDBInstanceAutomatedBackups", "DbiResourceId", live.ResourceID), &answer)
	if err != nil || len(answer.Windows) == 0 {
		return time.Time{}, err
	}
	return answer.Windows[0], nil
}

// snapshot is a snapshot of an instance or a cluster. Only one of the identifiers is set in Amazon's answer.
type snapshot struct {
	ID                string    `xml:"DBSnapshotIdentifier"`
	ClusterSnapshotID string    `xml:"DBClusterSnapshotIdentifier"`
	Status            string    `xml:"Status"`
	Kind              string    `xml:"SnapshotType"`
	CreatedAt         time.Time `xml:"SnapshotCreateTime"`
}

// listRestorePoints returns the finished snapshots, the newest first.
func (s *Server) listRestorePoints(ctx context.Context, srv server) (points []restorepoint.Point, _ error) {
	snapshots, err := s.listSnapshots(ctx, srv)
	for _, snap := range snapshots {
		if snap.Status == statusAvailable {
			points = append(points, restorepoint.Point{Name: snap.ID, At: snap.CreatedAt.UTC(), IsAutomatic: snap.Kind != "manual"})
		}
	}
	slices.SortFunc(points, func(a, b restorepoint.Point) int { return b.At.Compare(a.At) })
	return points, err
}

func (s *Server) listSnapshots(ctx context.Context, srv server) (snapshots []snapshot, _ error) {
	form := newActionForm("DescribeDBSnapshots", "DBInstanceIdentifier", srv.ID)
	if srv.IsCluster {
		form = newActionForm("DescribeDBClusterSnapshots", "DBClusterIdentifier", srv.ID)
	}
	err := readAllPages(form, func(form url.Values) (string, error) {
		var answer struct {
			Marker   string     `xml:"DescribeDBSnapshotsResult>Marker"`
			Further  string     `xml:"DescribeDBClusterSnapshotsResult>Marker"`
			Single   []snapshot `xml:"DescribeDBSnapshotsResult>DBSnapshots>DBSnapshot"`
			Clusters []snapshot `xml:"DescribeDBClusterSnapshotsResult>DBClusterSnapshots>DBClusterSnapshot"`
		}
		err := s.sendQuery(ctx, form, &answer)
		for _, snap := range append(answer.Single, answer.Clusters...) {
			snap.ID += snap.ClusterSnapshotID
			snapshots = append(snapshots, snap)
		}
		return answer.Marker + answer.Further, err
	})
	return snapshots, err
}

const apiVersion = "2014-10-31"

// newActionForm returns the form for an action. pairs are the names of parameters, each followed by its value. Empty values are left out.
func newActionForm(action string, pairs ...string) url.Values {
	form := url.Values{"Action": {action}, "Version": {apiVersion}}
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			form.Set(pairs[i], pairs[i+1])
		}
	}
	return form
}

// addListMembers adds a list in the form of the API, which numbers its members.
func addListMembers(form url.Values, name string, members []string) {
	for i, member := range members {
		form.Set(name+"."+strconv.Itoa(i+1), member)
	}
}

// tag is a label of a server. dbbot recognizes its servers by their tags.
type tag struct{ Key, Value string }

func addTags(form url.Values, tags ...tag) url.Values {
	for i, t := range tags {
		prefix := "Tags.Tag." + strconv.Itoa(i+1)
		form.Set(prefix+".Key", t.Key)
		form.Set(prefix+".Value", t.Value)
	}
	return form
}

func (s *Server) sendQuery(ctx context.Context, form url.Values, result any) error {
	return s.explainRefusal(s.service.PostQuery(ctx, "/", form, result), form.Get("Action"))
}

// sendChange sends a request once. If the change may have happened despite an error, errors.Is finds rest.ErrAnswerLost.
func (s *Server) sendChange(ctx context.Context, form url.Values) error {
	return s.explainRefusal(s.service.SendChange(ctx, http.MethodPost, "/", nil, form), form.Get("Action"))
}

// readAllPages calls readPage for each page of a list. readPage returns the marker of the next page, or an empty string.
func readAllPages(form url.Values, readPage func(url.Values) (marker string, err error)) error {
	form.Set("MaxRecords", "100")
	for range maxPages {
		marker, err := readPage(form)
		if err != nil || marker == "" {
			return err
		}
		form.Set("Marker", marker)
	}
	return &ops.Error{
		Message: "This region has more databases than dbbot can read.",
		Hint:    "Use a separate Amazon account for the databases of dbbot.",
	}
}

// maxPages is enough for 2000 servers. By default, an account may have about a hundred.
const maxPages = 20

func refusalCode(err error) string {
	if refusal, ok := errors.AsType[*rest.Refusal](err); ok {
		return refusal.Code
	}
	return ""
}

// isBusy reports whether the server refused a change only because another operation is running, so that the same request may succeed later.
func isBusy(err error) bool {
	code := refusalCode(err)
	hasWrongState := strings.HasPrefix(code, "InvalidDB") && strings.Contains(code, "State")
	return hasWrongState || rest.RefusalStatus(err) == http.StatusTooManyRequests
}

// missingRightPattern finds the name of the missing right in Amazon's error message.
var missingRightPattern = lazyregexp.New(`perform: (rds:\w+)`)

// errorTexts explains some of Amazon's error codes.
var errorTexts = ops.ErrorTexts[string]{
	"InvalidClientTokenId": {
		"Amazon does not know the access key.",
		"{new key} If dbbot uses a role instead, check that.",
	},
	"SignatureDoesNotMatch": {
		"Amazon does not accept the secret access key.",
		"Check AWS_SECRET_ACCESS_KEY and this machine's clock.",
	},
	"ExpiredToken": {
		"The login at Amazon has expired.",
		"{new key} If dbbot uses a profile instead, log in again. A role of the machine does not expire.",
	},
	"RequestExpired": {"This machine's clock differs too much from Amazon's.", "Synchronize the clock with a time server."},
	"PointInTimeRestoreNotEnabled": {
		"Amazon keeps no backups of this database.",
		"Set its backup retention period to at least 3 days.",
	},
	"InvalidRestoreFault": {
		"Amazon cannot restore this.",
		"For the reason, open the database's events in the RDS console.",
	},
	"SnapshotQuotaExceeded": {
		"The Amazon account has reached its limit of snapshots.",
		"Delete old ones in the RDS console. Those from dbbot begin with dbbot-.",
	},
	"InstanceQuotaExceeded": {
		"The Amazon account has reached its limit of instances.",
		"Delete an unused one, for example an old copy, or ask Amazon for a higher limit.",
	},
	"DBClusterQuotaExceededFault": {
		"The Amazon account has reached its limit of clusters.",
		"Delete an unused one, for example an old copy, or ask Amazon for a higher limit.",
	},
	"StorageQuotaExceeded": {
		"The Amazon account has reached its storage limit.",
		"Delete what you no longer need, or ask Amazon for a higher limit.",
	},
	"KMSKeyNotAccessibleFault": {
		"dbbot may not use the key that encrypts this database.",
		"Allow dbbot's user or role to use it in KMS.",
	},
}

// explainRefusal explains some errors better than package rest, which only knows the HTTP status.
func (s *Server) explainRefusal(err error, action string) error {
	refusal, isRefused := errors.AsType[*rest.Refusal](err)
	if !isRefused {
		return err
	}
	advice := s.service.TokenSource.AdviseReplacement()
	if explained := errorTexts.Explain(refusal.Code, err, "{new key}", advice); explained != nil {
		return explained
	}
	isAccessDenied := refusal.Status == http.StatusForbidden || strings.HasPrefix(refusal.Code, "AccessDenied") ||
		refusal.Code == "UnauthorizedOperation"
	if !isAccessDenied {
		return err
	}
	right := "rds:" + action
	if match := missingRightPattern.FindStringSubmatch(refusal.Message); match != nil {
		right = match[1]
	}
	return &ops.Error{
		Message: "Amazon does not allow dbbot to do this. " + right + " is missing.",
		Hint:    "Allow " + right + " in the IAM policy of dbbot's user or role.",
		Cause:   err,
	}
}
