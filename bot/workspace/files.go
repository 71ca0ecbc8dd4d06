package workspace

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Limits for all files together. If they are exceeded, the oldest files are deleted.
const (
	maxTotalFileBytes = 256 << 20
	maxFiles          = 2000
)

type fileStore struct {
	byID           map[string]*file
	pendingUploads map[string]*file // by the secret of the upload URL
	oldestFirst    []*file
	totalBytes     int
}

// file is an uploaded or an announced file.
type file struct {
	id, name, title, altText, mimeType, snippetType string
	app                                             *app
	user                                            string
	announcedBytes                                  int
	content                                         []byte
	isUploaded, isCompleted                         bool
	created                                         time.Time
	uploadExpires                                   time.Time
	channels                                        []string
}

// add stores a file and its content, and deletes the oldest files if there are too many. Callers hold Server.mu.
func (f *fileStore) add(item *file, content []byte) {
	item.content, item.isUploaded = content, true
	f.byID[item.id] = item
	f.oldestFirst = append(f.oldestFirst, item)
	f.totalBytes += len(content)
	isFull := func() bool { return f.totalBytes > maxTotalFileBytes || len(f.oldestFirst) > maxFiles }
	for isFull() && f.oldestFirst[0] != item {
		f.remove(f.oldestFirst[0])
	}
}

func (f *fileStore) remove(item *file) {
	delete(f.byID, item.id)
	f.totalBytes -= len(item.content)
	f.oldestFirst = slices.DeleteFunc(f.oldestFirst, func(other *file) bool { return other == item })
}

func (f *file) apiObject(baseURL string) fields {
	link := baseURL + "/files/" + f.id + "/" + url.PathEscape(path.Base(f.name))
	out := fields{
		"id": f.id, "created": f.created.Unix(), "timestamp": f.created.Unix(), "name": f.name, "title": f.title,
		"mimetype": f.mimeType, "filetype": strings.TrimPrefix(path.Ext(f.name), "."), "user": f.user, "size": len(f.content),
		"mode": "hosted", "is_external": false, "is_public": false, "editable": false, "url_private": link,
		"url_private_download": link, "permalink": link, "channels": f.channels,
	}
	if f.snippetType != "" {
		out["mode"], out["filetype"] = "snippet", f.snippetType
	}
	if f.altText != "" {
		out["alt_txt"] = f.altText
	}
	if strings.HasPrefix(f.mimeType, "image/") {
		out["thumb_360"] = link
	}
	return out
}

// findPendingUpload finds the announced file of an upload URL. It returns nil if the URL is unknown, used or expired.
func (s *Server) findPendingUpload(id string) *file {
	f := s.files.pendingUploads[id]
	if f == nil || s.now().After(f.uploadExpires) {
		return nil
	}
	return f
}

// serveUpload stores the content of an announced file, from a raw or a multipart body. It reads the body only if the
// upload URL is valid. Each URL works once.
func (s *Server) serveUpload(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	var f *file
	s.runLocked(func() { f = s.findPendingUpload(id) })
	var content []byte
	var err error
	if f != nil {
		content, err = readUploadBody(w, r, s.cfg.Limits.FileBytes)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch f = s.findPendingUpload(id); {
	case f == nil:
		http.Error(w, "upload URL unknown, used or expired", http.StatusNotFound)
	case err != nil:
		http.Error(w, "the body could not be read", http.StatusBadRequest)
	case len(content) != f.announcedBytes:
		http.Error(w, "the length is not the one announced", http.StatusBadRequest)
	default:
		delete(s.files.pendingUploads, id) // pendingUploads has a limit of its own, and from now on that of fileStore applies
		s.files.add(f, content)
		if f.mimeType == "" {
			f.mimeType = detectMIMEType(f.name, content)
		}
		io.WriteString(w, "OK - "+strconv.Itoa(len(content)))
	}
}

// readUploadBody returns a raw body, or the first file of a multipart body.
func readUploadBody(w http.ResponseWriter, r *http.Request, maxBytes int64) ([]byte, error) {
	body := http.MaxBytesReader(w, r.Body, maxBytes)
	media, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if media != "multipart/form-data" {
		return io.ReadAll(body)
	}
	r.Body = body
	parts, err := r.MultipartReader()
	if err != nil {
		return nil, err
	}
	for {
		part, err := parts.NextPart()
		if err != nil {
			return nil, errors.New("no file in the form")
		}
		if part.FileName() != "" || part.FormName() == "file" {
			return io.ReadAll(part)
		}
	}
}

func detectMIMEType(name string, content []byte) string {
	mimeType := cmp.Or(mime.TypeByExtension(path.Ext(name)), http.DetectContentType(content))
	mimeType, _, _ = strings.Cut(mimeType, ";")
	return mimeType
}

// serveFile returns a file's content. The headers keep a browser from running it as part of the page.
func (s *Server) serveFile(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	f := s.files.byID[r.PathValue("id")]
	s.mu.Unlock()
	if f == nil || !f.isUploaded {
		http.NotFound(w, r)
		return
	}
	header := w.Header()
	header.Set("Content-Type", f.mimeType)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Content-Security-Policy", "sandbox; default-src 'none'; style-src 'unsafe-inline'")
	w.Write(f.content)
}

const (
	maxAltTextLength  = 1000 // of alt_txt, in code points
	maxPendingUploads = 100  // files that are announced but not uploaded
)

// filesGetUploadURLExternal is the first step of an upload: the app announces a file's name and length. The upload URL
// has the host of the API, because clients send their token to no other host.
func filesGetUploadURLExternal(s *Server, r *apiRequest) fields {
	name := r.text("filename")
	length, err := strconv.Atoi(r.text("length"))
	refuseIf(name == "" || err != nil || length <= 0, "invalid_arguments")
	refuseIf(int64(length) > s.cfg.Limits.FileBytes, "file_upload_size_restricted")
	refuseIf(utf8.RuneCountInString(r.text("alt_txt")) > maxAltTextLength, "alt_txt_too_large")
	maps.DeleteFunc(s.files.pendingUploads, func(_ string, f *file) bool {
		return s.now().After(f.uploadExpires) || len(s.files.pendingUploads) >= maxPendingUploads
	})
	f := &file{
		id: s.nextID("F"), name: path.Base(name), title: path.Base(name),
		altText: r.text("alt_txt"), snippetType: r.text("snippet_type"),
		app: r.app, user: r.app.BotUser, channels: []string{}, announcedBytes: length,
		created: s.now(), uploadExpires: s.now().Add(s.cfg.Periods.Upload),
	}
	secret := randomSecret()
	s.files.pendingUploads[secret] = f
	return fields{"upload_url": r.baseURL + "/upload/" + secret, "file_id": f.id}
}

// filesCompleteUploadExternal completes uploaded files, and posts them if the call names a channel. Each file can be
// completed once.
func filesCompleteUploadExternal(s *Server, r *apiRequest) fields {
	var requested []struct{ ID, Title string }
	refuseIf(json.Unmarshal(r.rawJSON("files"), &requested) != nil || len(requested) == 0, "invalid_arguments")
	var c *channel
	m := r.app.newEmptyBotMessage(s)
	if r.has("channel_id") {
		c = s.requireWritableChannel(r, "channel_id")
		s.setThread(c, m, r.text("thread_ts"))
	}

	var uploads []*file
	for _, item := range requested {
		f := s.files.byID[item.ID]
		refuseIf(f == nil || f.app != r.app || !f.isUploaded || f.isCompleted, "file_not_found")
		f.title = cmp.Or(item.Title, f.title)
		uploads = append(uploads, f)
	}
	out := []fields{}
	for _, f := range uploads {
		f.isCompleted = true
		if c != nil {
			f.channels = append(f.channels, c.ID)
		}
		out = append(out, f.apiObject(r.baseURL))
	}
	if c != nil {
		m.Text, m.Files, m.Upload = r.text("initial_comment"), out, true
		s.postMessage(c, m)
	}
	return fields{"files": out}
}

// filesInfo finds only completed files.
func filesInfo(s *Server, r *apiRequest) fields {
	f := s.files.byID[r.text("file")]
	refuseIf(f == nil || !f.isCompleted, "file_not_found")
	return fields{"file": f.apiObject(r.baseURL), "comments": []fields{}}
}

// filesDelete deletes a file of the app. Messages keep the file's description, as at Slack.
func filesDelete(s *Server, r *apiRequest) fields {
	f := s.files.byID[r.text("file")]
	refuseIf(f == nil || !f.isCompleted, "file_not_found")
	refuseIf(f.app != r.app, "cant_delete_file")
	s.files.remove(f)
	return nil
}

// servePageUpload stores a file that a person chose in a file_input on the page. The form has the fields as, channel
// and file.
func (s *Server) servePageUpload(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, s.cfg.Limits.FileBytes)
	upload, header, err := r.FormFile("file")
	if err != nil {
		writeJSON(w, nil, newRefusal("no_file_data"))
		return
	}
	defer r.MultipartForm.RemoveAll()
	defer upload.Close()
	content := make([]byte, header.Size)
	_, err = upload.ReadAt(content, 0)
	if err != nil && header.Size > 0 {
		writeJSON(w, nil, newRefusal("no_file_data"))
		return
	}
	var out fields
	err = s.runLocked(func() {
		name := path.Base(header.Filename)
		owner := s.requireActivePerson(r.FormValue("as")).ID
		f := &file{
			id: s.nextID("F"), name: name, title: name, user: owner, mimeType: detectMIMEType(name, content),
			created: s.now(), isCompleted: true, channels: []string{},
		}
		s.files.add(f, content)
		out = fields{"file": f.apiObject(requestBaseURL(r))}
	})
	writeJSON(w, out, err)
}
