# The rules for blocks and views, from Slack's reference of blocks, elements and composition objects, and from the types of
# @slack/types. If these sources disagree, the rule has the larger number.
#
# An object has a rule for each field. Fields with "!" are required, and other fields are not allowed. Three names are not
# fields: "with" adds the fields of a set, "also" lists rules about several fields, and "surface" is the only surface that
# allows the block.
#
#   text 1..75 [format]  a text of 1 to 75 code points    number                     any number; above: greater than 0
#   plain 75, markup 75  a text object up to this length  whole 0..1                 an integer in this range
#   list 1..10 RULE      1 to 10 items with this rule     one a b                    one of these texts
#   in GROUP a b         an object of one of these types  a NAME                     an object of the set NAME
#                                                         block [a b]                a block, or a block of these types
#
# "rules" defines names for rules, and "types" defines names for lists of types.

rules:
  id: text 1..255
  ids: list 0..100 id
  value: text 0..2000
  url: text 0..3000 url
  web: text 1..3000 web
  https: text 1..3000 https
  spoken: text 0..75
  style: one primary danger
  seen_by: list 1..10 id
  options: list 1..100 a option
  picture: in elements image
  rich: in blocks rich_text
  inline: list 0..10000 in inline text link user usergroup channel team emoji broadcast color date
  border: whole 0..1
  lines: whole 1..100
  query: whole 0..150
  label: text 1..20

types:
  choosers: >-
    checkboxes datepicker radio_buttons timepicker static_select external_select users_select conversations_select channels_select
    multi_static_select multi_external_select multi_users_select multi_conversations_select multi_channels_select
  stable: actions context divider file header image input rich_text section table video

sets:
  confirm: {title!: plain 100, text!: markup 300, confirm!: plain 30, deny!: plain 30, style: style}
  slack_file: {id: id, url: web, also: [exactly id url]}
  option: {text!: plain 75, value!: text 0..150, description: plain 75}
  tick: {text!: markup 75, value!: text 0..150, description: markup 75}
  overflow: {with: option, url: url}
  group: {label!: plain 75, options!: options}
  filter:
    include: list 1..4 one im mpim private public
    exclude_external_shared_channels: bool
    exclude_bot_users: bool
    also: [some include exclude_external_shared_channels exclude_bot_users]
  dispatch: {trigger_actions_on: list 1..2 one on_enter_pressed on_character_entered}
  feedback: {text!: plain 75, value!: value, accessibility_label: spoken}
  workflow: {trigger!: a trigger}
  trigger: {url!: url, customizable_input_parameters: list 0..100 a parameter}
  parameter: {name!: id, value!: text 0..3000}

  pressed: {action_id: action_id, confirm: a confirm}
  focused: {with: pressed, focus_on_load: focus}
  menu: {with: focused, placeholder: plain 150}
  multi: {with: menu, max_selected_items: whole 1..1000}
  typed: {action_id: action_id, placeholder: plain 150, focus_on_load: focus, dispatch_action_config: a dispatch}
  image: {alt_text!: text 0..2000, image_url: web, slack_file: a slack_file, also: [exactly image_url slack_file]}

  style: {bold: bool, italic: bool, strike: bool, code: bool, underline: bool}
  mention: {with: style, highlight: bool, client_highlight: bool, unlink: bool}
  rich_text: {block_id: block_id, elements!: list 0..10000 in rich rich_text_section rich_text_list rich_text_quote rich_text_preformatted}

  slack_icon: {name!: id}
  row: {items!: list 1..3 a item}
  item:
    block!: block alert card carousel container data_table data_visualization stable
    width: one narrow standard wide
    horizontal_alignment: one start center end
  column: {align: one left center right, is_wrapped: bool}
  segment: {label!: label, value!: above}
  series: {name!: label, data!: list 1..20 a point}
  point: {label!: label, value!: number}
  axis: {categories!: list 1..20 label, x_label: text 0..50, y_label: text 0..50}
  view: {private_metadata: text 0..3000, callback_id: text 0..255, external_id: text 0..255, blocks!: blocks}

elements:
  button: {with: pressed, text!: plain 75, url: url, value: value, style: style, accessibility_label: spoken, visible_to_user_ids: seen_by}
  workflow_button: {with: pressed, text!: plain 75, workflow!: a workflow, style: style, accessibility_label: spoken}
  icon_button: {with: pressed, icon!: one trash, text!: plain 75, value: value, accessibility_label: spoken, visible_to_user_ids: seen_by}
  feedback_buttons: {action_id: action_id, positive_button!: a feedback, negative_button!: a feedback}
  image: {with: image}
  overflow: {with: pressed, options!: list 1..5 a overflow}
  checkboxes: {with: focused, options!: list 1..10 a tick, initial_options: list 1..10 a tick, visible_to_user_ids: seen_by, also: [offered]}
  radio_buttons: {with: focused, options!: list 1..10 a tick, initial_option: a tick, also: [offered]}
  datepicker: {with: menu, initial_date: text 0..10 date}
  timepicker: {with: menu, initial_time: text 0..5 time, timezone: text 0..255 zone}
  datetimepicker: {with: focused, initial_date_time: whole 1000000000..9999999999}
  static_select:
    {with: menu, options: options, option_groups: list 1..100 a group, initial_option: a option, also: [exactly options option_groups, offered]}
  multi_static_select:
    {with: multi, options: options, option_groups: list 1..100 a group, initial_options: options, also: [exactly options option_groups, offered]}
  external_select: {with: menu, initial_option: a option, min_query_length: query}
  multi_external_select: {with: multi, initial_options: options, min_query_length: query}
  users_select: {with: menu, initial_user: id}
  multi_users_select: {with: multi, initial_users: ids}
  channels_select: {with: menu, initial_channel: id, response_url_enabled: in_modal}
  multi_channels_select: {with: multi, initial_channels: ids}
  conversations_select:
    {with: menu, initial_conversation: id, default_to_current_conversation: bool, filter: a filter, response_url_enabled: in_modal}
  multi_conversations_select: {with: multi, initial_conversations: ids, default_to_current_conversation: bool, filter: a filter}
  plain_text_input:
    {with: typed, initial_value: text 0..3000, multiline: bool, min_length: whole 0..3000, max_length: whole 1..3000, also: [order min_length max_length]}
  rich_text_input: {with: typed, initial_value: rich, min_lines: lines, max_lines: lines, also: [order min_lines max_lines]}
  email_text_input: {with: typed, initial_value: text 0..3000}
  url_text_input: {with: typed, initial_value: text 0..3000}
  number_input:
    {with: typed, is_decimal_allowed!: bool, initial_value: text 0..255, min_value: text 0..255, max_value: text 0..255, also: [numbers]}
  file_input: {action_id: action_id, filetypes: list 1..100 text 1..32, max_files: whole 1..10}

context:
  plain_text: {text!: text 1..3000, emoji: bool}
  mrkdwn: {text!: text 1..3000, verbatim: bool}
  image: {with: image}

# Slack names no number for one inline text; all blocks together may hold 13,200 characters.
inline:
  text: {text!: text 1..13200, style: a style}
  link: {url!: text 1..3000 url, text: text 0..13200, unsafe: bool, style: a style}
  user: {user_id!: id, style: a mention}
  usergroup: {usergroup_id!: id, style: a mention}
  channel: {channel_id!: id, style: a mention}
  team: {team_id!: id, style: a mention}
  emoji: {name!: id, unicode: text 0..255, url: text 0..3000, skin_tone: whole 1..6, style: a style}
  broadcast: {range!: one here channel everyone, style: a style}
  color: {value!: text 1..32, style: a style}
  date: {timestamp!: whole 0..1000000000000, format!: id, url: url, fallback: text 0..13200, style: a style}

rich:
  rich_text_section: {elements!: inline}
  rich_text_quote: {elements!: inline, border: border}
  rich_text_preformatted: {elements!: list 0..10000 in inline text link, border: border}
  rich_text_list:
    {elements!: list 0..10000 in rich rich_text_section, style!: one bullet ordered, border: border, indent: whole 0..8, offset: whole 0..1000000}

cells:
  raw_text: {text!: text 1..20000}
  raw_number: {value!: number, text!: text 1..255}
  rich_text: {with: rich_text}
  action_cell: {element!: in elements button, fallback: in cells raw_text raw_number}

charts:
  pie: {segments!: list 1..12 a segment}
  bar: {series!: list 1..12 a series, axis_config!: a axis, also: [points]}
  area: {series!: list 1..12 a series, axis_config!: a axis, also: [points]}
  line: {series!: list 1..12 a series, axis_config!: a axis, also: [points]}

sources:
  url: {url!: text 1..3000 url, text!: text 1..3000}

blocks:
  section:
    {text: markup 3000, fields: list 1..10 markup 2000, expand: bool, accessory: in elements button image overflow workflow_button choosers, also: [some text fields]}
  header: {text!: plain 150, level: whole 1..4}
  divider: {}
  image: {with: image, title: plain 2000}
  context: {elements!: list 1..10 in context plain_text mrkdwn image}
  context_actions: {surface: message, elements!: list 1..5 in elements feedback_buttons icon_button}
  actions: {elements!: list 1..25 in elements button overflow workflow_button datetimepicker rich_text_input choosers}
  input:
    label!: plain 2000
    hint: plain 2000
    optional: bool
    dispatch_action: bool
    element!: in elements plain_text_input rich_text_input email_text_input url_text_input number_input datetimepicker file_input choosers
    also: [file_input]
  markdown: {surface: message, text!: text 1..12000, also: [markdown]}
  rich_text: {with: rich_text}
  file: {surface: message, external_id!: id, source!: one remote}
  call: {surface: message, call_id!: id, api_decoration_available: bool}
  video:
    alt_text!: text 1..200
    title!: plain 200
    thumbnail_url!: web
    video_url!: https
    title_url: https
    description: plain 200
    author_name: text 0..50
    provider_name: text 0..50
    provider_icon_url: web
  alert: {surface: modal, text!: markup 200, level: one default info warning error success}
  card:
    hero_image: picture
    icon: picture
    slack_icon: a slack_icon
    title: markup 150
    subtitle: markup 150
    body: markup 200
    subtext: markup 200
    actions: list 1..3 in elements button
    also: [some hero_image title actions body, most icon slack_icon]
  carousel: {elements!: list 1..10 block card}
  container:
    title: plain 150
    rich_text_title: rich
    subtitle: markup 150
    icon: picture
    width: one narrow standard wide full
    is_collapsible: bool
    default_collapsed: bool
    has_header_divider: bool
    child_blocks!: list 1..10 block stable
    also: [some title rich_text_title, collapsible]
  layout:
    label!: text 1..150
    rows!: list 1..5 a row
    is_label_visible: bool
    grid_lines: one none rows outer
    fallback: list 0..50 block stable
  table:
    surface: message
    rows!: list 1..100 list 1..20 in cells raw_text raw_number rich_text
    column_settings: list 0..20 a column
    also: [table, cells 10000]
  data_table:
    surface: message
    caption!: text 1..3000
    rows!: list 2..201 list 1..20 in cells raw_text raw_number rich_text action_cell
    page_size: whole 1..100
    row_header_column_index: whole 0..19
    also: [table, cells 20000, header, rows]
  data_visualization: {surface: message, title!: text 1..50, chart!: in charts pie bar area line}
  task_card:
    surface: message
    task_id!: id
    title!: text 1..3000
    status!: one pending in_progress complete error
    details: rich
    output: rich
    sources: list 0..100 in sources url
  plan: {surface: message, title!: text 1..3000, tasks: list 0..100 block task_card}

views:
  modal:
    {with: view, title!: plain 24, close: plain 24, submit: plain 24, clear_on_close: bool, notify_on_close: bool, also: [submit]}
  home: {with: view}
