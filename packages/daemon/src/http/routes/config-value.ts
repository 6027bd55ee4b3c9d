import { type AddressUse, readAddress } from '@tsq/protocol/values'

import { goJson } from '../../go/json.ts'
import { LOG_LEVELS } from '../../log/logger.ts'
import { isHostPort } from '../../net/listen-address.ts'
import type { Option } from '../../options/option.ts'
import { bodyText } from '../body-text.ts'
import { HttpError } from '../http-error.ts'
import { HttpReply, JSON_TYPE } from '../reply.ts'

const NS_PER_MS = 1e6

/**
 * The response to `GET /config/:opt`: strings unchanged, everything else as JSON, durations in nanoseconds.
 *
 * @param numbers the numbers that Go's daemons show instead of certain words.
 */
export function configValueReply(
  option: Option<unknown>,
  value: unknown,
  numbers: Readonly<Record<string, number>> | undefined,
): string | HttpReply {
  const number = numbers?.[option.format(value).toLowerCase()]
  if (number !== undefined) return json(String(number))
  if (option.kind === 'duration') {
    // Exact past 2^53, where a JSON number made from a double would not be.
    return json(String(BigInt(Math.round(Number(value) * NS_PER_MS))))
  }
  return typeof value === 'string' ? value : json(goJson(value))
}

/** `log_level` as a number. */
export const LOG_LEVEL_NUMBERS = Object.fromEntries(LOG_LEVELS.map((level, i) => [level, i + 1]))

/**
 * Parses the body of `PUT /config/log_level`, ignoring case.
 *
 * @throws {HttpError} 400 `INVALID_VALUE`
 */
export function logLevelIn(body: Buffer): (typeof LOG_LEVELS)[number] {
  const text = bodyText(body, 'INVALID_VALUE').toLowerCase()
  const level = LOG_LEVELS.find((known) => known === text)
  return level ?? refuseValue()
}

/**
 * Parses the body of `PUT /config/…_addresses`; `null` is an empty list.
 *
 * @throws {HttpError} 400 `INVALID_VALUE`
 */
export function addressesIn(body: Buffer, use: AddressUse): readonly string[] {
  const text = bodyText(body, 'INVALID_VALUE')
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch {
    return refuseValue()
  }
  const list: unknown = parsed ?? []
  if (!Array.isArray(list)) return refuseValue()
  return list.map((item: unknown) => {
    const address = typeof item === 'string' ? readAddress(item, use).address : ''
    return isHostPort(address) ? address : refuseValue()
  })
}

function json(body: string): HttpReply {
  return new HttpReply({ contentType: JSON_TYPE, body })
}

function refuseValue(): never {
  throw new HttpError(400, 'INVALID_VALUE')
}
