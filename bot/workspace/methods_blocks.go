package workspace

import (
	"encoding/json"
	"slices"
	"strings"
)

// blocksValidate checks a payload without posting it. It needs no token. Its arguments, error codes and the form of
// its errors are those of https://docs.slack.dev/reference/methods/blocks.validate.
func blocksValidate(_ *Server, r *apiRequest) fields {
	given := slices.DeleteFunc([]string{"blocks", "message", "view"}, func(name string) bool { return !r.has(name) })
	if len(given) != 1 {
		panic(newArgumentsRefusal("must provide exactly one of `blocks`, `view`, or `message`"))
	}

	payload := []byte(r.text(given[0]))
	if !json.Valid(payload) {
		panic(newArgumentsRefusal("`" + given[0] + "` must be valid JSON"))
	}

	switch given[0] {
	case "blocks":
		refuseViolations("invalid_blocks", "/blocks", ValidateMessage(payload))
	case "view":
		refuseViolations("invalid_view", "/view", ValidateView(payload))
	default:
		var message struct{ Blocks json.RawMessage }
		refuseIf(json.Unmarshal(payload, &message) != nil, "invalid_message")
		if message.Blocks != nil {
			refuseViolations("invalid_message", "", ValidateMessage(message.Blocks))
		}
	}
	return fields{}
}

func newArgumentsRefusal(reason string) error {
	return &refusal{code: "invalid_arguments", extraFields: fields{"response_metadata": fields{"messages": []string{reason}}}}
}

// refuseViolations ends the call if there are violations, which have the form of response_metadata.messages. Their
// pointers begin with root, whereas those of blocks.validate begin inside the payload.
func refuseViolations(code, root string, violations []string) {
	var list []fields
	for _, violation := range violations {
		message, pointer, _ := strings.Cut(strings.TrimPrefix(violation, "[ERROR] "), " [json-pointer:")
		pointer = strings.TrimPrefix(strings.TrimSuffix(pointer, "]"), root)
		list = append(list, fields{"code": "failed_constraint", "message": message, "pointer": pointer})
	}
	if len(list) > 0 {
		panic(&refusal{code: code, extraFields: fields{"errors": list}})
	}
}
