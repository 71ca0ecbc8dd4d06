package emulator

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/dbbot/dbbot/ops"
)

// RDS emulates Amazon's API for databases, with one region and one database server. Set the exported fields before the first request.
type RDS struct {
	KeyID, Key         string // the only valid credentials
	Region             string
	Name               string // of the live server
	Aurora             bool   // the server is a cluster; its instance has the same name with -1
	RetentionDays      int    // how long Amazon keeps backups; 0 means that it keeps none
	Public             bool   // clients can connect from everywhere
	AllowsIAMLogin     bool
	HasManagedPassword bool   // Secrets Manager stores the master password
	Stopped            bool   // a stopped server cannot be changed (see USER_StopInstance in the user guide)
	DeniedAction       string // an action for which the credentials lack the right
	// OnRestored is called when another server gets the name of the live one, with the moment of its data.
	OnRestored func(at time.Time)

	apiServer
	servers           []*rdsServer // instances and clusters
	snapshots         []*rdsSnapshot
	latestRestoreTime time.Time // the newest moment that can be restored
	logLines          []string  // of PostgreSQL, the oldest first
}

type rdsServer struct {
	id, resourceID, status, pendingName string
	isCluster                           bool
	clusterID                           string // the cluster to which an instance belongs
	dataMoment, createdAt               time.Time
	retentionDays                       int
	public, protected, isMultiAZ        bool
	securityGroups                      []string
	creationParameters                  url.Values // of the request that created the server
	tags                                map[string]string
}

type rdsSnapshot struct {
	id, serverID, status, kind string
	createdAt, dataMoment      time.Time
}

// Names for groups of actions in InjectFaults and CountRequests: all that change something, and those that create or delete a server or a
// snapshot.
const (
	AnyChange         = "changing"
	AnyCreateOrDelete = "making"
)

// DataMoment returns the moment whose data a server has, or zero for the present.
func (r *RDS) DataMoment(name string) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.findServer(name); s != nil {
		return s.dataMoment
	}
	return time.Time{}
}

// ServerNames returns the names of all instances and clusters, the oldest first. Public ones have a * after the name.
func (r *RDS) ServerNames() (names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.initialize()
	for _, s := range r.servers {
		if s.public {
			names = append(names, s.id+"*")
		} else {
			names = append(names, s.id)
		}
	}
	return names
}

func (r *RDS) CreationParameter(name, parameter string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.findServer(name).creationParameters.Get(parameter)
}

func (r *RDS) AddLogLine(at time.Time, severity, database, message string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	const format = "%s UTC:10.0.0.7(54321):shop@%s:[4711]:%s:  %s\n"
	r.logLines = append(r.logLines, fmt.Sprintf(format, at.UTC().Format(time.DateTime), database, severity, message))
}

func (r *RDS) initialize() {
	if len(r.servers) > 0 {
		return
	}
	old := time.Now().Add(-1000 * time.Hour)
	live := &rdsServer{
		id: r.Name, resourceID: "db-LIVE", status: "available", isCluster: r.Aurora, createdAt: old, retentionDays: r.RetentionDays,
		public: r.Public && !r.Aurora, protected: true, securityGroups: []string{"sg-1", "sg-2"},
		creationParameters: url.Values{
			"Iops": {"16000"}, "CACertificateIdentifier": {"rds-ca-ecc384-g1"}, "MaxAllocatedStorage": {"1000"}, logExportParameter: {"postgresql"},
			"Port": {"5433"}, "StorageType": {"aurora-iopt1"},
		},
	}
	r.servers = []*rdsServer{live}
	if r.Stopped {
		live.status = "stopped"
	}
	if r.Aurora {
		r.servers = append(r.servers, &rdsServer{
			id: r.Name + "-1", resourceID: "db-WRITER", status: "available", clusterID: r.Name, createdAt: old, public: r.Public,
		})
	}
	r.latestRestoreTime = time.Now().Add(-5 * time.Minute)
	if r.RetentionDays > 0 {
		nightly := time.Now().Add(-8 * time.Hour)
		r.snapshots = []*rdsSnapshot{{
			id: "rds:" + r.Name + nightly.UTC().Format("-2006-01-02-15-04"), serverID: r.Name, status: "available", kind: "automated",
			createdAt: nightly, dataMoment: nightly,
		}}
	}
}

func (r *RDS) findServer(id string) *rdsServer {
	s, _ := ops.Find(r.servers, func(s *rdsServer) bool { return s.id == id })
	return s
}

type rdsRefusal struct {
	status        int
	code, message string
}

const logExportParameter = "EnableCloudwatchLogsExports.member.1"

func newBadRequest(code, message string) *rdsRefusal {
	return &rdsRefusal{http.StatusBadRequest, code, message}
}

// ServeHTTP answers the emulated part of Amazon's Query API. Its errors are those of
// https://docs.aws.amazon.com/AmazonRDS/latest/APIReference/CommonErrors.html and of each action's page.
func (r *RDS) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.initialize()
	body, _ := io.ReadAll(io.LimitReader(request.Body, 1<<20)) // the signature of a truncated body is invalid
	form, err := url.ParseQuery(string(body))
	action := form.Get("Action")
	requestNames := []string{action}
	if !strings.HasPrefix(action, "Describe") && !strings.HasPrefix(action, "Download") {
		requestNames = append(requestNames, AnyChange)
	}
	if createsOrDeletes(action) {
		requestNames = append(requestNames, AnyCreateOrDelete)
	}
	fault := r.countRequest(requestNames...)
	var answer string
	var refusal *rdsRefusal
	switch {
	case fault.Status != 0:
		refusal = newFaultRefusal(fault.Status)
	case err != nil || request.Method != http.MethodPost || form.Get("Version") != "2014-10-31" || rdsActions[action] == nil:
		refusal = newBadRequest("InvalidAction", "Could not find operation "+action+" for version "+form.Get("Version"))
	case !r.hasValidSignature(request, body):
		refusal = &rdsRefusal{http.StatusForbidden, "SignatureDoesNotMatch", "The request signature we calculated does not match the signature you provided."}
	case action == r.DeniedAction:
		message := "User: arn:aws:iam::123456789012:user/dbbot is not authorized to perform: rds:" + action + " on resource: *"
		refusal = &rdsRefusal{http.StatusForbidden, "AccessDenied", message}
	default:
		answer, refusal = rdsActions[action](r, form)
	}
	if fault.LosesAnswer {
		panic(http.ErrAbortHandler) // closes the connection without an answer
	}
	w.Header().Set("Content-Type", "text/xml")
	if refusal != nil {
		w.WriteHeader(refusal.status)
		details := xmlElement("Error", xmlText("Type", "Sender"), xmlText("Code", refusal.code), xmlText("Message", refusal.message))
		_, _ = io.WriteString(w, xmlElement("ErrorResponse", details, xmlText("RequestId", "r-1")))
		return
	}
	metadata := xmlElement("ResponseMetadata", xmlText("RequestId", "r-1"))
	_, _ = io.WriteString(w, xmlElement(action+"Response", xmlElement(action+"Result", answer), metadata))
}

// newFaultRefusal returns the refusal for an injected fault. Amazon answers too many requests with status 400 and its own code.
func newFaultRefusal(status int) *rdsRefusal {
	const message = "The emulator was told to say this."
	if status == http.StatusTooManyRequests {
		return newBadRequest("Throttling", message)
	}
	return &rdsRefusal{status, "ServiceUnavailable", message}
}

// hasValidSignature signs the request again with the valid credentials and compares the signatures.
func (r *RDS) hasValidSignature(request *http.Request, body []byte) bool {
	signedAt, err := time.Parse("20060102T150405Z", request.Header.Get("X-Amz-Date"))
	if err != nil || time.Since(signedAt).Abs() > 5*time.Minute {
		return false
	}
	signed, err := http.NewRequest(request.Method, "http://"+request.Host+request.URL.RequestURI(), bytes.NewReader(body))
	if err != nil {
		return false
	}
	_, signedHeaders, _ := strings.Cut(request.Header.Get("Authorization"), "SignedHeaders=")
	signedHeaders, _, _ = strings.Cut(signedHeaders, ",")
	for _, name := range strings.Split(signedHeaders, ";") {
		if value := request.Header.Get(name); value != "" && name != "x-amz-date" {
			signed.Header.Set(name, value)
		}
	}
	sum := sha256.Sum256(body)
	keys := aws.Credentials{AccessKeyID: r.KeyID, SecretAccessKey: r.Key}
	err = v4.NewSigner().SignHTTP(request.Context(), keys, signed, hex.EncodeToString(sum[:]), "rds", r.Region, signedAt)
	return err == nil && signed.Header.Get("Authorization") == request.Header.Get("Authorization")
}

func xmlElement(name string, inside ...string) string {
	return "<" + name + ">" + strings.Join(inside, "") + "</" + name + ">"
}

func xmlText(name string, value any) string {
	if t, ok := value.(time.Time); ok {
		if t.IsZero() {
			return ""
		}
		value = t.UTC().Format("2006-01-02T15:04:05.000Z")
	}
	var escaped bytes.Buffer
	_ = xml.EscapeText(&escaped, fmt.Append(nil, value)) // a buffer accepts everything
	return xmlElement(name, escaped.String())
}
