# The features of Slack that the workspace has, with the tests that prove them: tests of this package by name, or tests with the official
# clients (.ci/npm/judge) by title.
features:
  - name: Socket Mode
    does:
      - {what: "a ticket opens one socket, once; hello counts the sockets", proofs: [TestUsedExpiredAndForeignSocketTicketsAreRejected, TestSocketModeHelloReportsConnectionCountAndLifetime]}
      - {what: "up to ten sockets, then too_many_websockets; payloads go to any one of them", proofs: [TestWorkspaceDisconnectsEleventhSocket, TestEnvelopesAreSpreadOverAllSockets]}
      - {what: "warning, then refresh_requested and the end; the warned socket works until then", proofs: [TestSocketAcceptsAcksBetweenDisconnectWarningAndClose, TestWorkspaceWarnsAndRefreshesSocketAutomatically, "a socket is refreshed with a warning, and commands go on"]}
      - {what: "link_disabled; sockets that end without a message; pings that stop", proofs: [TestDisablingSocketModeDisconnectsAllSockets, TestKilledSocketEndsWithoutCloseFrame, TestStopPingsSilencesOnlyOneSocket]}
      - {what: "acks: matched, once, within 3 seconds, below 20 KiB; raw envelopes and redelivery", proofs: [TestDuplicateUnknownAndMalformedAcksAreCounted, TestOversizedAndLateAcksAreCountedAndIgnored, TestRawEnvelopesAreSentAndRedeliveredUnchanged]}
      - {what: "sockets that come and go lose nothing on a client that reads each to its end", proofs: [TestSocketRecyclingLosesNoCommand]}
  - name: Slash commands
    does:
      - {what: "who can use a command, and where; text escaped as in the manifest", proofs: [TestSlashCommandIsRefusedForWrongUserOrChannel, TestSlashPayloadNamesChannelByItsKind, TestSlashTextIsUnescapedUnlessCommandAsksForEscaping]}
      - {what: "acks with an answer; operation_timeout without an ack", proofs: [TestAckPayloadIsShownAsCommandReply, TestUnackedCommandShowsFailureNotice, "a command that nobody acks ends in operation_timeout"]}
      - {what: "if two apps have a command, the one installed last gets it", proofs: [TestLastInstalledAppReceivesSlashCommandOfTwoApps]}
  - name: Interactivity
    does:
      - {what: "buttons, selects and inputs of messages, modals and the Home tab; only what is offered can be chosen", proofs: [TestClickPayloadNamesUserMessageAndStoredButton, TestWorkspaceRejectsInvalidButtonClicks, TestSelectMenuAcceptsOnlyOfferedOption, TestResolveSelectedOptionsMatchesOfferedOptions, TestAttachmentButtonsGetIDsAndAreClickable]}
      - {what: "external selects get their options from the app", proofs: [TestExternalSelectFetchesOptionsFromApp]}
      - {what: "response_url: five times in thirty minutes, replace and delete, in threads and in private", proofs: [TestResponseURLAllowsFiveUsesInThirtyMinutes, TestResponseURLValidatesBodyAndSetsVisibility, TestResponseURLReplacesAndDeletesEphemeralMessage]}
      - {what: "trigger_id: three seconds, once", proofs: [TestTriggerIDOpensOneModalAndExpiresAfterThreeSeconds]}
      - {what: "modals: open, update with hash, push up to three, errors at fields, clear, close; 250 kB", proofs: [TestViewMethodsReturnSlacksErrorCodes, TestModalSubmissionAckAppliesResponseAction, TestForeignOrUnackedSubmissionKeepsModalOpen, TestModalStackIsLimitedToThree, TestViewClosedIsSentOnlyWithNotifyOnClose, TestViewCloseWithClearClosesAllStackedModals, TestModalSubmissionHasResponseURLForSelectedChannel, "a modal opens, refuses a bad answer with an error at its field, then takes a good one", "a second modal is pushed onto the first"]}
      - {what: "the Home tab", proofs: [TestHomeTabIsPublishedPerUserWithHashCheck, "the Home tab is published when it is opened"]}
  - name: Events
    does:
      - {what: "mentions, direct messages, reactions, people, groups, members: to those who subscribed and may read there", proofs: [TestMentionIsDeliveredWithSlacksEventFields, TestReactionWithInvalidUserMessageOrEmojiIsRejected, TestSlackEventsAreSentOnlyWithSubscriptionScopeAndMembership]}
      - {what: "sent again at once, after one minute and after five, with attempt and reason", proofs: [TestWorkspaceRetriesUnackedEventUpToLimit, TestWorkspaceRetriesEventUntilSocketConnects]}
  - name: Faults on demand
    does:
      - {what: "GET /control/ explains each fault: calls that fail, hang, or lose the connection", proofs: [TestEveryControlEndpointIsDocumentedAndResponds, TestControlEndpointsRejectInvalidFields, TestControlEndpointsSendEnvelopesAndChangeUsersAndChannels, TestInjectedFaultFailsOnlyNextSlackAPICall, TestInjectedHangLeavesSlackAPICallUnanswered, TestInjectedFaultFailsResponseURLOnce]}
  - name: Messages and files
    does:
      - {what: "post, update, delete, threads with their counts, mentions", proofs: [TestChatUpdateReplacesContentAndKeepsMetadata, TestThreadRepliesAreCountedAndListed, TestThreadListsFiveRepliersAndCountsAll, TestMissingBlockAndActionIDsAreGenerated, "a button is pressed and the same message changes", "a mention in a thread is answered in that thread"]}
      - {what: "one message a second and channel, tiers for methods: 429 with Retry-After", proofs: [TestPostsAreLimitedToOnePerSecondPerChannel, TestWorkspaceAPIMethodsAreRateLimitedByTier, TestRateLimiterNeverExceedsBurstPlusRate, "too many messages a second are refused with 429, and the client waits and goes on"]}
      - {what: "upload in three steps", proofs: [TestFileCanBeUploadedSharedDownloadedAndDeleted, TestWorkspaceRejectsInvalidFileUploads, "a file goes up in three steps and stands in the channel"]}
      - {what: "arguments as form, multipart or JSON; each method with Slack's own error codes", proofs: [TestWorkspaceAPIParsesFormMultipartAndJSONArguments, TestChatAndReactionMethodsReturnSlacksErrorCodes, TestEveryWorkspaceAPIMethodAnswersCallWithoutArguments]}
      - {what: "tokens and scopes: not_allowed_token_type, missing_scope with needed and provided", proofs: [TestWorkspaceAPIRejectsMissingWrongAndRevokedTokens, TestWorkspaceAPIReportsAndEnforcesScopes, "refusals carry what Slack says"]}
  - name: People and channels
    does:
      - {what: "full members, guests of both kinds, bots, deactivated and external people", proofs: [TestUsersInfoReportsAccountKindsAndScopedEmail]}
      - {what: "user groups, and a plan without them (plan_upgrade_required)", proofs: [TestFreePlanRefusesUserGroupMethods]}
      - {what: "public, private and shared channels, membership, lists in pages", proofs: [TestConversationsInfoMarksSharedChannels, TestWorkspaceAPIListMethodsFilterAndPaginate]}
  - name: Block Kit
    does:
      - {what: "structure, limits in code points, unique ids: invalid_blocks with JSON pointers", proofs: [TestInvalidBlocksErrorNamesJSONPointer, TestInvalidBlocksGetSlacksErrorMessages, TestBlockKitValidatorEnforcesEachSizeLimitExactly, TestBlockKitValidatorRejectsEveryMutatedField]}
      - {what: "blocks.validate checks blocks, a message or a view, without a token", proofs: [TestBlocksValidateNeedsNoTokenAndPointsIntoPayload]}
      - {what: "nothing is accepted that the structure of Slack's own types refuses", proofs: [TestValidatorRejectsEveryBlockThatSlacksSchemaRejects, TestValidatorRejectsEveryViewThatSlacksSchemaRejects]}
  - name: The page
    does:
      - {what: "one document without requests to other hosts; all blocks; hostile text stays text", proofs: [TestPageInlinesAssetsUnderStrictCSP, TestPageDrawsEveryBlockTypeAccessiblyWithoutOverflow, TestPageRendersMarkupInNamesAndTextsAsPlainText]}
      - {what: "commands, clicks, modals and the Home tab by hand or keyboard, wide or on a phone", proofs: [TestWorkspacePageSendsCommandAndConfirmedClickByKeyboard, TestModalShowsErrorsAndUpdatesAfterResubmission, TestSidebarBecomesDrawerOnNarrowScreen]}
      - {what: "permalinks", proofs: [TestPermalinkRedirectsToMessageOnPage, TestPermalinkOpensWithoutReloadIfChannelIsVisible]}
      - {what: "the last envelopes and calls with their latency", proofs: [TestDeveloperPanelListsCallsAndEnvelopes]}
  - name: Manifest and seed
    does:
      - {what: "an app from its Slack manifest, people and channels from YAML; all errors, with line and fix", proofs: [TestDefaultSeedHasDemoPeopleAndChannels, TestLoadingWorkspaceReportsAllFaultsWithoutPrintingTokens]}
# Common methods that are missing. They answer unknown_method.
absent: >-
  apps.manifest.create assistant.threads.setStatus bookmarks.add calls.add canvases.create chat.scheduleMessage chat.startStream
  chat.unfurl conversations.create conversations.invite conversations.mark dialog.open emoji.list files.upload oauth.v2.access
  pins.add reactions.get reminders.add rtm.connect search.messages stars.add usergroups.create users.profile.set
  workflows.stepCompleted
# Other missing features that app developers could expect.
gaps:
  - "HTTP delivery: request URLs and signatures. Apps connect with Socket Mode."
  - "OAuth: installation, token rotation, user tokens and their scopes, org-wide installation."
  - "Enterprise Grid: enterprise ids are absent, and each person is in one workspace."
  - "Group direct messages (mpim), and direct messages between people."
  - "Shortcuts, message actions, dialogs of the old kind, workflows and functions, link unfurling."
  - "Incoming webhooks, RTM, remote files, canvases, lists, calls, bookmarks, reminders, search."
  - "The assistant and agent views, and streamed messages."
  - "Images and links in blocks are not fetched, so the error \"downloading image failed\" never occurs."
  - "Rich text that only Slack itself writes: tags, citations, mentions of files, canvases, lists and workflows."
  - "The block auth_provider."
  - "The errors of blocks.validate have no field constraint, and it does not check a message's attachments."
  - "Messages of people have only text, without the rich_text block that Slack adds."
  - "Emoji: the page shows about two hundred, and the names of the others. There are no custom emoji."
  - "Ephemeral messages stay after a reload of the page. In Slack they disappear."
  - "Messages with files have no blocks: files.completeUploadExternal only accepts initial_comment."
  - "Charts, cards and containers may be allowed on fewer surfaces by Slack than here: its documents disagree."
