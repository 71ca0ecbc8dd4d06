package slack

// uploadRefusals has the codes with which a workspace refuses a file for good. They come from Slack's documentation of
// files.getUploadURLExternal and files.completeUploadExternal.
var uploadRefusals = map[string]string{
	"file_uploads_disabled":                     "The workspace allows no file uploads",
	"file_uploads_except_images_disabled":       "The workspace allows only uploads of images",
	"file_type_not_allowed":                     "The workspace does not allow this type of file",
	"blocked_file_type":                         "The workspace does not allow this type of file",
	"file_upload_size_restricted":               "The workspace does not allow files of this size",
	"storage_limit_reached":                     "The workspace has no space left for files",
	"posting_to_channel_denied":                 "The workspace does not allow dbbot to post there",
	"slack_connect_blocked_file_type":           "Slack Connect does not allow this type of file",
	"slack_connect_file_upload_sharing_blocked": "The workspace allows no files in Slack Connect",
}

// explainUploadRefusal keeps the code, because administrators search for it.
func explainUploadRefusal(code string) (_ codeExplanation, isKnown bool) {
	reason, isKnown := uploadRefusals[code]
	return codeExplanation{message: reason + " (" + code + ").", hint: "Ask the workspace's administrators."}, isKnown
}
