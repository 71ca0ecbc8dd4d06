package workspace

import "github.com/dbbot/dbbot/bot/workspace/validator"

// Surface is the place in which blocks appear. It determines which blocks are allowed, and how many.
type Surface = validator.Surface

// The three surfaces of Block Kit.
const (
	SurfaceMessage Surface = validator.SurfaceMessage
	SurfaceModal   Surface = validator.SurfaceModal
	SurfaceHome    Surface = validator.SurfaceHome
)

// ValidateMessage returns the errors in the blocks of a message, in the form of Slack's response_metadata.messages.
// Programs can call it before they send a message.
func ValidateMessage(blocks []byte) []string { return validator.CheckMessage(blocks) }

// ValidateView returns the errors in a view of views.open, push, update or publish, or of a response_action. The errors
// have the form of Slack's response_metadata.messages. Slack's error code for them is invalid_arguments.
func ValidateView(view []byte) []string { return validator.CheckView(view) }
