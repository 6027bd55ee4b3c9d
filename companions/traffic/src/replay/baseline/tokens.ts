// Compares the tokens of two responses. A token differs on every server, but it must still be a
// token, and a JSON Web Token must have the same claims.

import { isJsonObject } from '@tsq/daemon/json'

import { fieldsOf, type Message } from '../../fields/editor.ts'
import type { Field } from '../../fields/field.ts'
import { isSecret } from '../../fields/names.ts'
import { pathText, type Step } from '../../fields/paths.ts'
import { type Comparer, toleranceOf } from '../compare/comparer.ts'
import { ABSENT, type Difference, difference } from '../compare/difference.ts'
import { documentsIn } from '../compare/documents.ts'
import { findDifferences } from '../compare/json-differences.ts'
import { type Site, withoutAddresses } from '../compare/origins.ts'

const MAX_TOKENS = 100
const MAX_CLAIMS_CHARS = 8_192
/** What bytes or an object become when they are converted to a string by mistake. */
const PRINTED_OBJECT = /^(?:b'.*'|\[object \w+\]|<\w+[ :].*>)$/
const PRINTED_NULL = /^(?:|null|undefined|None)$/

/** The secrets of a JSON body, and the JSON Web Tokens of the cookies and headers that are compared. */
export function tokensIn(
  fields: readonly Field[],
  comparesBodies: boolean,
  comparer: Comparer,
): Field[] {
  const isToken = (field: Field): boolean => {
    const [header] = headerPathOf(field) ?? []
    if (header !== undefined) return comparer.comparesHeader(header) && hasClaims(field)
    return comparesBodies && field.kind === 'json' && field.place.startsWith('$') && isSecret(field)
  }
  return fields.filter(isToken).slice(0, MAX_TOKENS)
}

export function hasClaims({ value }: Field): boolean {
  return claimsOf(value) !== undefined
}

function headerPathOf({ kind, name }: Field): string[] | undefined {
  if (kind === 'cookie') return ['set-cookie', name, 'value']
  return kind === 'header' ? [name] : undefined
}

interface Context {
  readonly route: string
  readonly site: Site
  /** The differences between the two baselines. */
  readonly varying: readonly Difference[]
}

/** A claim's place is that of a field inside its token, such as `$.access.role` or `header set-cookie.jwt.value.role`. */
export function tokenDifferences(
  tokens: readonly Field[],
  reply: Message,
  { route, site, varying }: Context,
  { ignored, concealer }: Comparer,
): Difference[] {
  if (tokens.length === 0) return []
  const values = new Map(fieldsOf(reply).map(({ place, value }) => [place, value]))
  const found: Difference[] = []
  const add = (
    token: Field,
    claim: readonly Step[],
    one: string,
    other: string,
    tolerance: Tolerance,
  ): void => {
    if (one === other) return
    const header = headerPathOf(token)
    const path = [...(header ?? token.path), ...claim]
    const [place, group] = [true, false].map((hasIndexes) =>
      header
        ? `header ${header.join('.')}${pathText(claim, hasIndexes).slice(1)}`
        : pathText(path, hasIndexes),
    ) as [string, string]
    const key = `token ${place}`
    // A session has random strings of any form, so only their presence is compared.
    const isString = /^"[^"]/.test(one) && /^"[^"]/.test(other)
    if (header && isString && varying.some(({ evidence }) => evidence!.key === key)) return
    const isIgnored = header
      ? ignored.coversOutsideBody(route, ['header', ...path], other === ABSENT)
      : ignored.covers(route, path, other === ABSENT)
    if (!isIgnored) found.push(difference(place, one, other, group, { key, tolerance }))
  }
  for (const token of tokens) {
    const { place, value } = token
    const own = values.get(place)
    if (own === undefined || own === value) continue
    const [claims, ownClaims] = [claimsOf(value), claimsOf(own)]
    add(token, [], formOf(value, claims), formOf(own, ownClaims), 'shape')
    if (claims === undefined || ownClaims === undefined) continue
    findDifferences(claims, ownClaims, {
      onOrder: () => {},
      onDifference: (inner, one, other) => {
        const shown = (claim: unknown): string =>
          claim === undefined ? ABSENT : concealer.json(inner, claim)
        add(
          token,
          inner,
          ...withoutAddresses(shown(one), shown(other), site),
          toleranceOf(inner, one, other),
        )
      },
    })
  }
  return found.flatMap((one) => ignored.subtract(route, one))
}

type Tolerance = ReturnType<typeof toleranceOf>

function formOf(value: string, claims: object | undefined): string {
  if (claims !== undefined) return '(a JSON Web Token)'
  if (PRINTED_NULL.test(value)) return `"${value}"`
  return PRINTED_OBJECT.test(value) ? '(a printed object)' : '(a secret)'
}

function claimsOf(token: string): object | undefined {
  const [, payload] = /^eyJ[\w-]+\.([\w-]+)\.[\w-]*$/.exec(token) ?? []
  if (payload === undefined || payload.length > MAX_CLAIMS_CHARS) return undefined
  try {
    const [claims] = documentsIn(Buffer.from(payload, 'base64url'), 'json') ?? []
    return isJsonObject(claims) ? claims : undefined
  } catch (error) {
    if (error instanceof RangeError) return undefined
    throw error
  }
}
