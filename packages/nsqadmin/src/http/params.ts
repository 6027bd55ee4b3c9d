import { bodyText, HttpError, type HttpRequest, isSelectorName } from '@tsq/daemon'
import { type ChannelName, parseChannelName, parseTopicName, type TopicName } from '@tsq/protocol'
import { parseCount, typographyHint } from '@tsq/protocol/values'

/** @throws {HttpError} 400 `INVALID_TOPIC` */
export function topicIn(text: unknown): TopicName {
  const name = typeof text === 'string' ? parseTopicName(text) : undefined
  if (name === undefined) throw new HttpError(400, 'INVALID_TOPIC')
  return name
}

/** @throws {HttpError} 400 `INVALID_CHANNEL` */
export function channelIn(text: unknown): ChannelName {
  const name = typeof text === 'string' ? parseChannelName(text) : undefined
  if (name === undefined) throw new HttpError(400, 'INVALID_CHANNEL')
  return name
}

/** A channel name that may be missing or empty. @throws {HttpError} 400 `INVALID_CHANNEL` */
export function optionalChannelIn(text: unknown): ChannelName | undefined {
  return text === undefined || text === null || text === '' ? undefined : channelIn(text)
}

/** An integer from the query. @throws {HttpError} 400 `INVALID_ARG_…` */
export function integerParam(
  { query }: HttpRequest,
  name: string,
  range: { readonly min: number; readonly max: number; readonly default: number },
): number {
  const text = query.get(name)
  if (text === undefined || text === '') return range.default
  const value = parseCount(text) ?? Number.NaN
  if (value >= range.min && value <= range.max) return value
  const detail = `${name} must be from ${range.min} to ${range.max}`
  throw new HttpError(400, `INVALID_ARG_${name.toUpperCase()}`, {}, detail)
}

/** The JSON object of a body. @throws {HttpError} 400 with the reason */
export function jsonBody(body: Buffer): Readonly<Record<string, unknown>> {
  if (body.length === 0) throw HttpError.withoutCode(400, 'EOF')
  const text = bodyText(body)
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (error) {
    // The rest of the parser's message quotes the body, which may hold a password.
    const reason = (error as Error).message.replace(/(?:^|, )(?:\.\.\.)?".*/s, '') || 'invalid JSON'
    throw HttpError.withoutCode(400, `${reason}${typographyHint(text)}`)
  }
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    return value as Readonly<Record<string, unknown>>
  }
  throw HttpError.withoutCode(400, 'the body is not a JSON object')
}

/** A boolean field of a body; false if absent. @throws {HttpError} 400 `INVALID_ARG_…` */
export function flagIn(body: Readonly<Record<string, unknown>>, name: string): boolean {
  const { [name]: value = false } = body
  if (typeof value === 'boolean') return value
  throw new HttpError(400, `INVALID_ARG_${name.toUpperCase()}`, {}, `${name} must be true or false`)
}

/** Refuses fields that the route would ignore, since one of them may be meant to narrow the action. @throws {HttpError} 400 */
export function onlyFields(fields: object, known: readonly string[]): void {
  const unknown = Object.keys(fields).find((name) => !known.includes(name))
  if (unknown === undefined) return
  throw new HttpError(400, 'UNSUPPORTED_ARG', {}, `"${unknown.slice(0, 64)}" is not supported here`)
}

/** The JSON body of a request that takes these fields and no query. @throws {HttpError} 400 */
export function strictBody(
  request: HttpRequest,
  known: readonly string[],
): Readonly<Record<string, unknown>> {
  const body = jsonBody(request.body)
  onlyFields(body, known)
  onlyFields(queryFields(request), ['_'])
  return body
}

/** For NSQ's routes, which ignore unknown fields: refuses only selectors that differ from the path. @throws {HttpError} 400 */
export function refuseSelectors(request: HttpRequest, knownInBody: readonly string[]): void {
  const selectors = (fields: object): object =>
    Object.fromEntries(
      Object.entries(fields).filter(
        ([name, value]) => isSelectorName(name) && value !== request.params[name],
      ),
    )
  const text = bodyText(request.body).trimStart()
  const body = text.startsWith('{')
    ? jsonBody(request.body)
    : Object.fromEntries(new URLSearchParams(text))
  onlyFields(selectors(body), knownInBody)
  onlyFields(selectors(queryFields(request)), [])
}

export function queryFields({ url }: HttpRequest): Readonly<Record<string, string>> {
  return Object.fromEntries(new URLSearchParams(/\?(.*)/.exec(url)?.[1]))
}
