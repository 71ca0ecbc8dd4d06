package bot

import (
	"errors"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// refuseAmbiguousSentence puts a critical problem first if the sentence is about its database.
func (i *interaction) refuseAmbiguousSentence(status ops.CommandCall, refusal error) (questionAnswer, error) {
	result := i.readCriticalProblems(status)
	if result.view.Short == nil {
		return i.endRefusalWithProblem(refusal, result)
	}

	result.view = *result.view.Short
	i.addRefusal(&result.view, refusal)
	return result, nil
}

// answerWithProblemsOrRefuse puts a status before the refusal of a sentence, unless the status is OK.
func (i *interaction) answerWithProblemsOrRefuse(call ops.CommandCall, refusal error) (questionAnswer, error) {
	status, err := i.authoriseAndAnswer(i.bot.Commands.Bind(call))
	if err != nil || status.view.Short == nil || status.view.FirstAnswer().Severity < ops.Unknown {
		return questionAnswer{}, refusal
	}

	i.addRefusal(status.view.Short, refusal)
	return status, nil
}

func (i *interaction) addRefusal(view *answer.View, refusal error) {
	if withHelp, hasHelp := errors.AsType[*refusalWithHelp](refusal); hasHelp { // the status is the answer
		refusal = withHelp.error
	}

	reason := errorView(refusal, i.reference)
	view.AddParagraph(ops.NoSeverity, reason.Lead).Buttons = reason.Buttons
}

// refuseSentence ends the refusal with a critical problem, if there is one.
func (i *interaction) refuseSentence(refusal error) (questionAnswer, error) {
	return i.endRefusalWithProblem(refusal, i.readCriticalProblems(statusCall))
}

// readCriticalProblems has the permissions of a status, but wakes no database. After an error, the result is empty,
// because the refusal of the sentence is the answer.
func (i *interaction) readCriticalProblems(status ops.CommandCall) questionAnswer {
	path := i.commandPath
	authorised, err := i.authoriseQuestion(i.bot.Commands.Bind(status))
	i.commandPath = path // the person has not asked for a status
	if err != nil {
		return questionAnswer{}
	}

	authorised.asker.WantsOnlyProblems = true
	result, err := i.answerAuthorisedQuestion(authorised)
	if err != nil {
		return questionAnswer{}
	}
	return result
}

func (i *interaction) endRefusalWithProblem(refusal error, result questionAnswer) (questionAnswer, error) {
	if len(result.view.Parts) == 0 {
		return questionAnswer{}, refusal
	}

	reason := errorView(refusal, i.reference)
	for _, part := range result.view.Parts {
		for _, button := range part.Section.Buttons { // they follow the refusal's own
			reason.Buttons = append(removeButton(reason.Buttons, button.Name), button)
		}
		reason.AddParagraph(part.Section.Severity, part.Section.Summary)
	}

	result.view = reason
	return result, nil
}
