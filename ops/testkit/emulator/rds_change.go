package emulator

import (
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// rdsActions are the emulated actions. https://docs.aws.amazon.com/AmazonRDS/latest/APIReference/ has a page for each, called API_ and its
// name.
var rdsActions = map[string]func(*RDS, url.Values) (string, *rdsRefusal){
	"DescribeDBInstances":                (*RDS).describeInstances,
	"DescribeDBClusters":                 (*RDS).describeClusters,
	"DescribeDBInstanceAutomatedBackups": (*RDS).describeBackups,
	"DescribeDBSnapshots":                (*RDS).describeSnapshots,
	"DescribeDBClusterSnapshots":         (*RDS).describeSnapshots,
	"DescribeDBLogFiles":                 (*RDS).describeLog,
	"DownloadDBLogFilePortion":           (*RDS).downloadLog,
	"CreateDBSnapshot":                   (*RDS).makeSnapshot,
	"CreateDBClusterSnapshot":            (*RDS).makeSnapshot,
	"RestoreDBInstanceToPointInTime":     (*RDS).restoreToMoment,
	"RestoreDBClusterToPointInTime":      (*RDS).restoreToMoment,
	"RestoreDBInstanceFromDBSnapshot":    (*RDS).restoreSnapshot,
	"RestoreDBClusterFromSnapshot":       (*RDS).restoreSnapshot,
	"CreateDBInstance":                   (*RDS).createInstance,
	"ModifyDBInstance":                   (*RDS).modifyServer,
	"ModifyDBCluster":                    (*RDS).modifyServer,
	"DeleteDBInstance":                   (*RDS).deleteServer,
	"DeleteDBCluster":                    (*RDS).deleteServer,
	"AddTagsToResource":                  (*RDS).addTags,
}

// createsOrDeletes reports whether an action creates or deletes a server or a snapshot.
func createsOrDeletes(action string) bool {
	return strings.HasPrefix(action, "Restore") || strings.HasPrefix(action, "Delete") ||
		strings.HasPrefix(action, "Create") && strings.HasSuffix(action, "Snapshot")
}

// findRequestedServer finds the server that one of the parameters names. Parameters for clusters do not find instances.
func (r *RDS) findRequestedServer(form url.Values, names ...string) (*rdsServer, *rdsRefusal) {
	for _, name := range names {
		id := form.Get(name)
		if id == "" {
			continue
		}
		wantsCluster := name == "DBClusterIdentifier" || name == "SourceDBClusterIdentifier"
		if s := r.findServer(id); s != nil && s.isCluster == wantsCluster {
			return s, nil
		}
		code := "DBInstanceNotFound"
		if r.Aurora {
			code = "DBClusterNotFoundFault"
		}
		return nil, &rdsRefusal{http.StatusNotFound, code, id + " not found."}
	}
	return nil, newBadRequest("MissingParameter", "The request must contain the parameter "+names[0])
}

func newNotAvailableRefusal(s *rdsServer) *rdsRefusal {
	code := "InvalidDBInstanceState"
	if s.isCluster {
		code = "InvalidDBClusterStateFault"
	}
	return newBadRequest(code, s.id+" is not in available state.")
}

func (r *RDS) makeSnapshot(form url.Values) (string, *rdsRefusal) {
	source, refusal := r.findRequestedServer(form, "DBInstanceIdentifier", "DBClusterIdentifier")
	id := form.Get("DBSnapshotIdentifier") + form.Get("DBClusterSnapshotIdentifier")
	switch {
	case refusal != nil:
		return "", refusal
	case source.status != "available":
		return "", newNotAvailableRefusal(source)
	case slices.ContainsFunc(r.snapshots, func(s *rdsSnapshot) bool { return s.id == id }):
		return "", newBadRequest("DBSnapshotAlreadyExists", "Cannot create the snapshot because a snapshot with the identifier "+id+" already exists.")
	}
	now := time.Now()
	r.snapshots = append(r.snapshots, &rdsSnapshot{
		id: id, serverID: source.id, status: "creating", kind: "manual", createdAt: now, dataMoment: now,
	})
	return "", nil
}

// identifierPattern matches valid identifiers of servers.
var identifierPattern = regexp.MustCompile(`^[a-z](?:-?[a-z0-9])*$`)

// addServer creates a server with the parameters of the request. Like Amazon, it uses the default security group and makes the server
// public if the request does not say otherwise.
func (r *RDS) addServer(form url.Values, id string, dataMoment time.Time) (string, *rdsRefusal) {
	switch {
	case !identifierPattern.MatchString(id) || len(id) > 63:
		return "", newBadRequest("InvalidParameterValue", "The parameter is not a valid identifier.")
	case r.findServer(id) != nil:
		code := "DBInstanceAlreadyExists"
		if r.Aurora {
			code = "DBClusterAlreadyExistsFault"
		}
		return "", newBadRequest(code, id+" already exists")
	}
	s := &rdsServer{
		id: id, resourceID: "db-" + strconv.Itoa(len(r.servers)) + id, status: "creating", isCluster: r.Aurora,
		dataMoment: dataMoment, createdAt: time.Now(), retentionDays: r.RetentionDays, creationParameters: form,
		public: !r.Aurora && form.Get("PubliclyAccessible") != "false", protected: form.Get("DeletionProtection") == "true",
		isMultiAZ: form.Get("MultiAZ") == "true", tags: parseTags(form),
	}
	for i := 1; form.Get("VpcSecurityGroupIds.VpcSecurityGroupId."+strconv.Itoa(i)) != ""; i++ {
		s.securityGroups = append(s.securityGroups, form.Get("VpcSecurityGroupIds.VpcSecurityGroupId."+strconv.Itoa(i)))
	}
	if len(s.securityGroups) == 0 {
		s.securityGroups = []string{"sg-default"}
	}
	r.servers = append(r.servers, s)
	return "", nil
}

func parseTags(form url.Values) map[string]string {
	tags := map[string]string{}
	for i := 1; form.Get("Tags.Tag."+strconv.Itoa(i)+".Key") != ""; i++ {
		tags[form.Get("Tags.Tag."+strconv.Itoa(i)+".Key")] = form.Get("Tags.Tag." + strconv.Itoa(i) + ".Value")
	}
	return tags
}

func (r *RDS) restoreToMoment(form url.Values) (string, *rdsRefusal) {
	source, refusal := r.findRequestedServer(form, "SourceDBInstanceIdentifier", "SourceDBClusterIdentifier")
	if refusal != nil {
		return "", refusal
	}
	moment, err := time.Parse(time.RFC3339, form.Get("RestoreTime")+form.Get("RestoreToTime"))
	switch {
	case err != nil:
		return "", newBadRequest("InvalidParameterValue", "The restore time is not a time.")
	case source.retentionDays == 0:
		return "", newBadRequest("PointInTimeRestoreNotEnabled", "Point in time restore is not enabled.")
	case moment.After(r.latestRestoreTime) || moment.Before(source.earliestRestoreTime()):
		return "", newBadRequest("InvalidParameterValue", "The specified instance cannot be restored to this time.")
	}
	return r.addServer(form, form.Get("TargetDBInstanceIdentifier")+form.Get("DBClusterIdentifier"), moment)
}

func (r *RDS) restoreSnapshot(form url.Values) (string, *rdsRefusal) {
	for _, s := range r.snapshots {
		if s.id == form.Get("DBSnapshotIdentifier")+form.Get("SnapshotIdentifier") && s.status == "available" {
			return r.addServer(form, form.Get("DBInstanceIdentifier")+form.Get("DBClusterIdentifier"), s.dataMoment)
		}
	}
	return "", &rdsRefusal{http.StatusNotFound, "DBSnapshotNotFound", "The snapshot was not found."}
}

func (r *RDS) createInstance(form url.Values) (string, *rdsRefusal) {
	cluster, refusal := r.findRequestedServer(form, "DBClusterIdentifier")
	id := form.Get("DBInstanceIdentifier")
	switch {
	case refusal != nil:
		return "", refusal
	case r.findServer(id) != nil:
		return "", newBadRequest("DBInstanceAlreadyExists", "DB instance already exists")
	}
	r.servers = append(r.servers, &rdsServer{
		id: id, resourceID: "db-" + id, status: "creating", clusterID: cluster.id, createdAt: time.Now(), public: form.Get("PubliclyAccessible") != "false",
	})
	return "", nil
}

func (r *RDS) modifyServer(form url.Values) (string, *rdsRefusal) {
	s, refusal := r.findRequestedServer(form, "DBInstanceIdentifier", "DBClusterIdentifier")
	if refusal != nil {
		return "", refusal
	}
	id := form.Get("NewDBInstanceIdentifier") + form.Get("NewDBClusterIdentifier")
	switch {
	case s.status != "available":
		return "", newNotAvailableRefusal(s)
	case id != "" && r.findServer(id) != nil:
		return "", newBadRequest("DBInstanceAlreadyExists", id+" already exists")
	}
	for name, field := range map[string]*bool{"PubliclyAccessible": &s.public, "DeletionProtection": &s.protected, "MultiAZ": &s.isMultiAZ} {
		if form.Get(name) != "" {
			*field = form.Get(name) == "true"
		}
	}
	s.status = "modifying"
	if id != "" {
		s.status, s.pendingName = "renaming", id
	}
	return "", nil
}

func (r *RDS) deleteServer(form url.Values) (string, *rdsRefusal) {
	s, refusal := r.findRequestedServer(form, "DBInstanceIdentifier", "DBClusterIdentifier")
	if refusal != nil {
		return "", refusal
	}
	hasInstance := s.isCluster && slices.ContainsFunc(r.servers, func(other *rdsServer) bool {
		return other.clusterID == s.id && other.status != "deleting"
	})
	switch {
	case s.protected:
		return "", newBadRequest("InvalidParameterCombination", "Cannot delete protected DB Instance, please disable deletion protection and try again.")
	case hasInstance:
		return "", newBadRequest("InvalidDBClusterStateFault", "Cluster cannot be deleted, it still contains DB instances in non-deleting state.")
	case s.clusterID == "" && form.Get("SkipFinalSnapshot") != "true":
		return "", newBadRequest("InvalidParameterCombination", "FinalDBSnapshotIdentifier is required unless SkipFinalSnapshot is specified.")
	}
	s.status = "deleting"
	return "", nil
}

func (r *RDS) addTags(form url.Values) (string, *rdsRefusal) {
	s, isFound := ops.Find(r.servers, func(s *rdsServer) bool { return r.arn(s) == form.Get("ResourceName") })
	if !isFound {
		return "", &rdsRefusal{http.StatusNotFound, "DBInstanceNotFound", "The resource was not found."}
	}

	if s.tags == nil {
		s.tags = map[string]string{}
	}
	maps.Copy(s.tags, parseTags(form))
	return "", nil
}
