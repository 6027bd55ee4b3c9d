// Turns API errors into readable sentences. The API itself keeps the codes and texts of NSQ's nsqadmin.

const NAMES =
  'Names have up to 64 letters, digits, dots, underscores and hyphens, and may end in #ephemeral.'

const SENTENCES: Readonly<Record<string, string>> = {
  INVALID_TOPIC: `Invalid topic name. ${NAMES}`,
  INVALID_CHANNEL: `Invalid channel name. ${NAMES}`,
  TOPIC_NOT_FOUND: 'There is no such topic.',
  CHANNEL_NOT_FOUND: 'There is no such channel.',
  NODE_NOT_FOUND: 'There is no such node.',
  NOT_SUPPORTED: "This topic is only on NSQ's nsqd, which does not support that.",
  INVALID_PLACE: 'Invalid position. Write a duration such as 90m, 2h or 7d.',
  INVALID_SETTING: "Invalid value. Check that retry does not exceed nsqd's --max-req-timeout.",
  CHANNEL_FULL: "That is more than the channel's max_depth allows. Set max_depth=0 for it first.",
  INVALID_DEFER:
    "The delay is longer than nsqd's --max-defer-timeout, which defaults to --max-req-timeout.",
  MESSAGE_EMPTY: 'A message must have a body.',
}

/** Followed by a description of the problem. */
const INVALID_SETTING = 'INVALID_SETTING '

/** Followed by the errors of the nodes that were not reached. */
const UNREACHABLE = 'UNREACHABLE: '

/** Matches connection errors and timeouts, such as `Get "http://10.0.0.1:4151/stats?…": no answer within 5s`. */
const NO_RESPONSE =
  /(?:Get|Post) "https?:\/\/([^/"]+)[^"]*": (no answer .*|no connection .*|socket hang up|.*\((?:connection|no) .*\))$/

/** `got response 400 Bad Request "{\"message\":\"CHANNEL_FULL\"}" from http://10.0.0.1:4151/channel/seek?…` */
const REFUSED = /^got response \d+ .*\\"message\\":\\"([A-Z_]+)\\".* from https?:\/\/([^/"]+)/

/** The reason in a connection error, without the URL. */
export function reasonOf(error: string): string {
  return NO_RESPONSE.exec(error)?.[2] ?? error
}

/** Expands error codes to sentences and names unreachable servers. Other text is unchanged. */
export function explain(message: string): string {
  const sentence = Object.hasOwn(SENTENCES, message) ? SENTENCES[message] : undefined
  if (sentence !== undefined) return sentence
  const detail =
    /^(?:INVALID_ARG_WHERE|INVALID_ARGUMENT|SCHEDULE_\w+|INVALID_HEADER|MESSAGE_NOT_FOUND|MESSAGE_PENDING|INVALID_ARG_ID|INVALID_ARG_RUN): (.*)/s.exec(
      message,
    )?.[1]
  if (detail !== undefined) return detail
  if (message.startsWith(UNREACHABLE)) return explain(message.slice(UNREACHABLE.length))
  if (message.startsWith(INVALID_SETTING)) return message.slice(INVALID_SETTING.length)
  const silent = new Map<string, string>()
  const others: string[] = []
  for (const line of message.replace(/^WARNING: /, '').split(/\n|; (?=Get |Post )/)) {
    const [, code = '', refusing] = REFUSED.exec(line) ?? []
    const [, server, reason] = NO_RESPONSE.exec(line) ?? []
    if (Object.hasOwn(SENTENCES, code)) others.push(`${refusing}: ${SENTENCES[code]}`)
    else if (server === undefined || reason === undefined) others.push(line)
    else if (!silent.has(server)) silent.set(server, reason)
  }
  const unresponsive = [...silent].map(
    ([server, reason]) => `${server} is not responding (${reason}).`,
  )
  return [...unresponsive, ...others].join('\n')
}
