import { typographyHint } from '@tsq/protocol'

import { isOff, numberOf, type Setting } from './kinds.ts'

/** Values of `fair_by` with their weights. */
export type Weights = readonly (readonly [key: string, weight: number])[]

const MAX_KEYS = 100
/** Commands and the web UI truncate longer values. */
const MAX_LENGTH = 1_000
const MAX_WEIGHT = 1_000
/** The key may contain colons. */
const PAIR = /^(.+)[:=]([^:=]+)$/s
const QUOTED = /^(?:"(.+)"|'(.+)'|[“”„‘’‚«»](.+)[“”‘’«»])$/s
/** Two pairs with another separator than a comma, as in `high:8/low:1`. A key such as `tenant:42/eu` looks the same. */
const MERGED = /[:=：]\s*\d+\s*[^\p{L}\p{N}:=._-]/u

export const fairWeights: Setting<Weights> = {
  name: 'fair_weights',
  default: [],
  allowed: `off, or key:weight pairs such as high:8,low:1, with integer weights from 1 to ${MAX_WEIGHT}, each key once, and at most ${MAX_KEYS} keys and ${MAX_LENGTH} characters`,
  doc: "each key's relative share of the messages in flight, by value of fair_by; a key that is not listed has the weight 1",
  read: (raw) => {
    if (isOff(raw)) return []
    const weights = pairsOf(raw).map(
      ([key, weight]) => [unquoted(key.trim()), numberOf(weight) ?? 0] as const,
    )
    const isDistinct = new Set(weights.map(([key]) => key)).size === weights.length
    const isValid = weights.length > 0 && weights.length <= MAX_KEYS && weights.every(isWeight)
    return isDistinct && isValid && format(weights).length <= MAX_LENGTH ? weights : undefined
  },
  write: format,
  caution(weights) {
    const [key] =
      weights.find(
        ([one]) => MERGED.test(one) || typographyHint(one) !== '' || /^[`[(]/.test(one),
      ) ?? []
    if (key === undefined) return undefined
    const hint = typographyHint(key) || '; write pairs without brackets, and separate them with ","'
    return `${JSON.stringify(key)} is read as one key${hint}`
  },
}

function format(weights: Weights): string {
  return weights.map((pair) => pair.join(':')).join(',') || 'off'
}

/** Accepts text, and a JSON object or TOML table. */
function pairsOf(raw: unknown): [key: string, weight: unknown][] {
  if (typeof raw !== 'string') {
    return typeof raw === 'object' && raw !== null && !Array.isArray(raw) ? Object.entries(raw) : []
  }
  const items = raw.split(',').filter((item) => item.trim() !== '')
  return items.map((item) => {
    const [, key = '', weight] = PAIR.exec(item) ?? []
    return [key, weight]
  })
}

function unquoted(key: string): string {
  if (key.length > MAX_LENGTH) return key
  const inner = QUOTED.exec(key)?.slice(1).join('')
  return inner === undefined ? key : unquoted(inner.trim())
}

function isWeight([key, weight]: Weights[number]): boolean {
  // These are pairs with a wrong separator, such as `high:8 low:1`, or JSON in a string.
  const isMistyped = /[:=]\s*\d+\s*[\s;|]|^["'{]|[,\p{Cc}]/u.test(key)
  const isKey = key !== '' && !isMistyped
  return isKey && Number.isInteger(weight) && weight >= 1 && weight <= MAX_WEIGHT
}
