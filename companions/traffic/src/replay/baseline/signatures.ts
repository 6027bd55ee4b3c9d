// A signature over the current time is the same on two baselines that answer within one second, and another on a target that
// answers in the next. So the baselines' agreement does not show that such a value is stable.

import { editMessage, fieldsOf, type Message } from '../../fields/editor.ts'
import { type Field, percentDecoded } from '../../fields/field.ts'
import type { Pairing } from '../correlate/correlator.ts'
import { timesIn } from './times.ts'

const JWT = /^(eyJ[\w-]+)\.([\w-]+)\.[\w-]+$/
const SIGNATURE_NAME = /(?:sig|signature|hmac|hash|md5|token)$/i
const MIN_SIGNATURE_CHARS = 16

/** By place, the target's tokens and signatures of URLs that sign the same as the baseline's, but at another moment. */
export function renewedSignatures(
  baseline: readonly Field[],
  target: Message,
  slackMs: number,
): Map<string, string> {
  const renewed = new Map<string, string>()
  let own: Map<string, Field> | undefined
  for (const field of baseline) {
    const text = signedBy(field)
    if (text === undefined) continue
    own ??= new Map(fieldsOf(target).map((one) => [one.place, one]))
    const other = own.get(field.place)
    if (other !== undefined && differsByClock(text, signedBy(other) ?? '', slackMs))
      renewed.set(field.place, other.value)
  }
  return renewed
}

/** Returns the pairing with those values expected. */
export function withSignatures(
  { expected, doubts }: Pairing,
  renewed: ReadonlyMap<string, string>,
): Pairing {
  return {
    expected: editMessage(expected, ({ place }) => renewed.get(place)),
    doubts: doubts.filter(({ field }) => !renewed.has(field.place)),
  }
}

/** The header and the claims of a JSON Web Token, or the rest of a signed query. */
function signedBy({ kind, name, value, owner }: Field): string | undefined {
  const [, header, payload] = JWT.exec(value) ?? []
  if (payload !== undefined) return header + Buffer.from(payload, 'base64url').toString()
  if (kind !== 'query' || value.length < MIN_SIGNATURE_CHARS || !SIGNATURE_NAME.test(name))
    return undefined
  const others = owner?.split('&').filter((one) => !one.startsWith(`${name}=`))
  return others && percentDecoded(others.join('&'))
}

function differsByClock(one: string, other: string, slackMs: number): boolean {
  if (one === other) return false
  const [times, own] = [timesIn(one), timesIn(other)]
  if (times.length !== own.length) return false
  let [at, otherAt] = [0, 0]
  for (const [i, time] of times.entries()) {
    const mine = own[i]!
    if (one.slice(at, time.from) !== other.slice(otherAt, mine.from)) return false
    if (mine.form !== time.form || Math.abs(mine.ms - time.ms) > slackMs + time.stepMs) return false
    at = time.to
    otherAt = mine.to
  }
  return one.slice(at) === other.slice(otherAt)
}
