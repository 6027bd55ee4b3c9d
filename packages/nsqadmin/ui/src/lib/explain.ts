// Turns API errors into readable sentences. The API itself keeps the codes and texts of NSQ's nsqadmin.

import { sentencesOf } from './error-sentences.ts'

/** A code, perhaps with a detail: `FORBIDDEN`, `UNREACHABLE: …` or `INVALID_SETTING ttl="x": …`. */
const CODED =
  /^([A-Z]+(?:_[A-Z]+)+|FORBIDDEN|CLOSED|UNREACHABLE|INCOMPLETE|UNAUTHORIZED|EXITING)(?::? (.*))?$/s
/** These details are sentences of their own, which say more than those of their code. */
const SELF_EXPLAINING = /^(?:INVALID_(?:ARG|SETTING|HEADER)|SCHEDULE_CONFLICT|NOT_SUPPORTED)/

/** Matches connection errors and timeouts, such as `Get "http://10.0.0.1:4151/stats?…": no answer within 5s`. */
const NO_RESPONSE =
  /(?:Get|Post|Put) "https?:\/\/([^/"]+)[^"]*": (no answer .*|no connection .*|socket hang up|.*\((?:connection|no) .*\))$/

/** `got response 400 Bad Request "{\"message\":\"CHANNEL_FULL\"}" from http://10.0.0.1:4151/channel/seek?…` */
const REFUSED = /got response \d+ .*\\"message\\":\\"([A-Z_]+)\\".* from https?:\/\/([^/"]+)/

/** The reason in a connection error, without the URL. */
export function reasonOf(error: string): string {
  return NO_RESPONSE.exec(error)?.[2] ?? error
}

/** The server's warnings are clauses, as the command line prints them. A name at the start keeps its case. */
export function asSentence(text: string): string {
  const started = text.replace(/^(?!nsq|tsq)[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase())
  return /[.?!]$/.test(started) ? started : `${started}.`
}

/** Expands error codes to sentences and names unreachable servers. Other text is unchanged. */
export function explain(message: string): string {
  const [, code, detail] = CODED.exec(message) ?? []
  if (code === undefined) return explainServers(message)
  const [problem, next] = sentencesOf(code)
  if (detail === undefined || code === 'TOPIC_HAS_NO_CHANNEL') return `${problem} ${next}`
  if (SELF_EXPLAINING.test(code)) return detail
  // A refusal by a node has its own next step.
  if (REFUSED.test(detail)) return explainServers(detail)
  return `${problem} ${asSentence(explainServers(detail))} ${next}`
}

function explainServers(message: string): string {
  const silent = new Map<string, string>()
  const others: string[] = []
  for (const line of message.replace(/^WARNING: /, '').split(/\n|; (?=Get |Post )/)) {
    const [, code, refusing] = REFUSED.exec(line) ?? []
    const [, server, reason] = NO_RESPONSE.exec(line) ?? []
    if (code !== undefined) others.push(`${refusing}: ${sentencesOf(code).join(' ')}`)
    else if (server === undefined || reason === undefined) others.push(line)
    else if (!silent.has(server)) silent.set(server, reason)
  }
  const unresponsive = [...silent].map(
    ([server, reason]) => `${server} is not responding (${reason}).`,
  )
  return [...unresponsive, ...others].join('\n')
}
