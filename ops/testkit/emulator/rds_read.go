package emulator

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// advanceStatuses advances the status of all clusters or of all instances, because time passes between two requests for the list.
func (r *RDS) advanceStatuses(isCluster bool, form url.Values) {
	if form.Get("Marker") != "" { // a further page of the same list
		return
	}
	for _, s := range slices.Clone(r.servers) {
		if s.isCluster != isCluster {
			continue
		}
		switch s.status {
		case "creating":
			s.status = "backing-up"
		case "backing-up", "modifying":
			s.status = "available"
		case "deleting":
			r.servers = slices.DeleteFunc(r.servers, func(other *rdsServer) bool { return other == s || s.isCluster && other.clusterID == s.id })
		case "renaming":
			for _, other := range r.servers {
				if s.isCluster && other.clusterID == s.id {
					other.clusterID = s.pendingName
				}
			}
			s.id, s.pendingName, s.status = s.pendingName, "", "available"
			if s.id == r.Name && r.OnRestored != nil {
				r.OnRestored(s.dataMoment)
			}
		}
	}
	r.latestRestoreTime = time.Now()
}

func (r *rdsServer) earliestRestoreTime() time.Time {
	if windowStart := time.Now().Add(-time.Duration(r.retentionDays) * 24 * time.Hour); windowStart.After(r.createdAt) {
		return windowStart
	}
	return r.createdAt
}

// host returns the host name of a server. dbbot connects to its copies, and the emulator must not lead to other hosts.
func (r *rdsServer) host(kind string) string {
	if strings.HasPrefix(r.id, "dbbot-") {
		return "127.0.0.1"
	}
	return r.id + kind + ".rds.amazonaws.com"
}

// port is the default unless the request has named one (RestoreDBClusterToPointInTime in Amazon's API reference).
func (r *rdsServer) port() string { return cmp.Or(r.creationParameters.Get("Port"), "5432") }

func (r *RDS) describeInstances(form url.Values) (string, *rdsRefusal) {
	var entries []string
	for _, s := range r.servers {
		if s.isCluster || form.Get("DBInstanceIdentifier") != "" && form.Get("DBInstanceIdentifier") != s.id {
			continue
		}
		latest := r.latestRestoreTime
		if s.retentionDays == 0 {
			latest = time.Time{}
		}
		entries = append(entries, xmlElement("DBInstance",
			xmlText("DBInstanceIdentifier", s.id), xmlText("DBInstanceArn", r.arn(s)), xmlText("DbiResourceId", s.resourceID),
			xmlText("DBInstanceStatus", s.status), r.pendingNameXML(s, "DBInstanceIdentifier"), xmlText("DBClusterIdentifier", s.clusterID),
			xmlText("Engine", r.engine()), xmlText("DBInstanceClass", "db.t4g.medium"), xmlText("BackupRetentionPeriod", s.retentionDays),
			xmlText("LatestRestorableTime", latest), xmlText("InstanceCreateTime", s.createdAt),
			xmlElement("Endpoint", xmlText("Address", s.host(".c1")), xmlText("Port", s.port())),
			xmlText("PubliclyAccessible", s.public), xmlText("DeletionProtection", s.protected), xmlText("MultiAZ", s.isMultiAZ),
			xmlText("MasterUsername", UnrequestedSecret), xmlText("IAMDatabaseAuthenticationEnabled", r.AllowsIAMLogin), r.masterSecretXML(),
			xmlElement("DBSubnetGroup", xmlText("DBSubnetGroupName", "private"), xmlText("VpcId", "vpc-1")),
			xmlElement("DBParameterGroups", xmlElement("DBParameterGroup", xmlText("DBParameterGroupName", "ours"))), r.securityGroupsXML(s),
			xmlText("StorageType", "gp3"), xmlText("Iops", cmp.Or(s.creationParameters.Get("Iops"), "3000")), xmlText("AllocatedStorage", 500), tagsXML(s),
			xmlText("CACertificateIdentifier", s.creationParameters.Get("CACertificateIdentifier")),
			xmlText("MaxAllocatedStorage", s.creationParameters.Get("MaxAllocatedStorage")),
			xmlElement("EnabledCloudwatchLogsExports", xmlText("member", s.creationParameters.Get(logExportParameter)))))
	}
	r.advanceStatuses(false, form)
	return r.renderPage("DBInstances", entries, form)
}

func (r *RDS) describeClusters(form url.Values) (string, *rdsRefusal) {
	var entries []string
	for _, s := range r.servers {
		if !s.isCluster {
			continue
		}
		var members []string
		for _, instance := range r.servers {
			if instance.clusterID == s.id {
				members = append(members, xmlElement("DBClusterMember", xmlText("DBInstanceIdentifier", instance.id), xmlText("IsClusterWriter", true)))
			}
		}
		entries = append(entries, xmlElement("DBCluster",
			xmlText("DBClusterIdentifier", s.id), xmlText("DBClusterArn", r.arn(s)), xmlText("DbClusterResourceId", s.resourceID),
			xmlText("Status", s.status), r.pendingNameXML(s, "DBClusterIdentifier"), xmlText("Engine", r.engine()),
			xmlText("BackupRetentionPeriod", s.retentionDays), xmlText("LatestRestorableTime", r.latestRestoreTime),
			xmlText("EarliestRestorableTime", s.earliestRestoreTime()), xmlText("Endpoint", s.host(".cluster-c1")),
			xmlText("ReaderEndpoint", s.id+".cluster-ro-c1.rds.amazonaws.com"), xmlText("DeletionProtection", s.protected),
			xmlText("MasterUsername", UnrequestedSecret), xmlText("DBSubnetGroup", "private"), xmlText("DBClusterParameterGroup", "ours"),
			xmlText("Port", s.port()), xmlText("StorageType", s.creationParameters.Get("StorageType")),
			r.securityGroupsXML(s), xmlElement("DBClusterMembers", members...), tagsXML(s),
			xmlElement("EnabledCloudwatchLogsExports", xmlText("member", s.creationParameters.Get(logExportParameter)))))
	}
	r.advanceStatuses(true, form)
	return r.renderPage("DBClusters", entries, form)
}

// renderPage returns one entry per page, so that tests notice a client that reads only the first page.
func (r *RDS) renderPage(name string, entries []string, form url.Values) (string, *rdsRefusal) {
	start := 0
	if marker := form.Get("Marker"); marker != "" {
		if _, err := fmt.Sscanf(marker, "after-%d", &start); err != nil || start > len(entries) {
			return "", newBadRequest("InvalidParameterValue", "The marker is invalid.")
		}
	}
	if start+1 >= len(entries) {
		return xmlElement(name, entries[min(start, len(entries)):]...), nil
	}
	return xmlElement(name, entries[start]) + xmlText("Marker", fmt.Sprintf("after-%d", start+1)), nil
}

func (r *RDS) engine() string {
	if r.Aurora {
		return "aurora-postgresql"
	}
	return "postgres"
}

func (r *RDS) arn(s *rdsServer) string {
	kind := "db:"
	if s.isCluster {
		kind = "cluster:"
	}
	return "arn:aws:rds:" + r.Region + ":123456789012:" + kind + s.id
}

func (r *RDS) pendingNameXML(s *rdsServer, name string) string {
	if s.pendingName == "" {
		return ""
	}
	return xmlElement("PendingModifiedValues", xmlText(name, s.pendingName))
}

func (r *RDS) masterSecretXML() string {
	if !r.HasManagedPassword {
		return ""
	}
	secretARN := "arn:aws:secretsmanager:" + r.Region + ":123456789012:secret:rds!" + r.Name
	return xmlElement("MasterUserSecret", xmlText("SecretArn", secretARN), xmlText("SecretStatus", "active"))
}

func (r *RDS) securityGroupsXML(s *rdsServer) string {
	var groups []string
	for _, g := range s.securityGroups {
		groups = append(groups, xmlElement("VpcSecurityGroupMembership", xmlText("VpcSecurityGroupId", g), xmlText("Status", "active")))
	}
	return xmlElement("VpcSecurityGroups", groups...)
}

func tagsXML(s *rdsServer) string {
	var tags []string
	for key, value := range s.tags {
		tags = append(tags, xmlElement("Tag", xmlText("Key", key), xmlText("Value", value)))
	}
	return xmlElement("TagList", tags...)
}

func (r *RDS) describeBackups(form url.Values) (string, *rdsRefusal) {
	var entries []string
	for _, s := range r.servers {
		if s.resourceID == form.Get("DbiResourceId") && s.retentionDays > 0 {
			window := xmlElement("RestoreWindow", xmlText("EarliestTime", s.earliestRestoreTime()), xmlText("LatestTime", r.latestRestoreTime))
			entries = append(entries, xmlElement("DBInstanceAutomatedBackup", xmlText("DBInstanceIdentifier", s.id), window))
		}
	}
	return xmlElement("DBInstanceAutomatedBackups", entries...), nil
}

func (r *RDS) describeSnapshots(form url.Values) (string, *rdsRefusal) {
	kind := "DB"
	if r.Aurora {
		kind = "DBCluster"
	}
	var entries []string
	for _, s := range r.snapshots {
		if s.serverID == form.Get("DBInstanceIdentifier")+form.Get("DBClusterIdentifier") {
			entries = append(entries, xmlElement(kind+"Snapshot", xmlText(kind+"SnapshotIdentifier", s.id),
				xmlText("Status", s.status), xmlText("SnapshotType", s.kind), xmlText("SnapshotCreateTime", s.createdAt)))
		}
		s.status = "available"
	}
	return r.renderPage(kind+"Snapshots", entries, form)
}

// describeLog lists two files with the same entries: one as text and one as CSV.
func (r *RDS) describeLog(form url.Values) (string, *rdsRefusal) {
	if s := r.findServer(form.Get("DBInstanceIdentifier")); s == nil || s.isCluster {
		return "", &rdsRefusal{http.StatusNotFound, "DBInstanceNotFound", "DBInstance not found."}
	}
	var entries []string
	for _, name := range []string{"error/postgresql.log.2026-12-20-14", "error/postgresql.log.2026-12-20-14.csv"} {
		if len(r.logLines) > 0 {
			entries = append(entries, xmlElement("DescribeDBLogFilesDetails", xmlText("LogFileName", name),
				xmlText("LastWritten", time.Now().UnixMilli()), xmlText("Size", len(strings.Join(r.logLines, "")))))
		}
	}
	return xmlElement("DescribeDBLogFiles", entries...), nil
}

func (r *RDS) downloadLog(form url.Values) (string, *rdsRefusal) {
	if form.Get("LogFileName") != "error/postgresql.log.2026-12-20-14" {
		return "", &rdsRefusal{http.StatusNotFound, "DBLogFileNotFoundFault", "The log file was not found."}
	}
	return xmlText("LogFileData", strings.Join(r.logLines, "")) + xmlText("AdditionalDataPending", false) + xmlText("Marker", "1"), nil
}
