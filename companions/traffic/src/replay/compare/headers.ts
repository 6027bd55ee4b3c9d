// `--compare-header`: the headers of two responses, and their cookies attribute by attribute.

import { isDistinctive, isSecretName } from '../../fields/names.ts'
import { MASK } from '../../fields/redaction.ts'
import { type Header, headerOf } from '../../http/exchange.ts'

/** The value of `--compare-header` that stands for every header. */
export const ALL_HEADERS = /^(?:all|\*)$/
/** They describe the connection or the moment, or repeat what the body shows. */
const TRANSPORT = /^(?:connection|keep-alive|transfer-encoding|trailer|content-length|date|age)$/
/** Lists whose order means nothing. Some frameworks write them from a hash set. */
const UNORDERED =
  /^(?:allow|vary|cache-control|access-control-(?:allow|expose)-(?:methods|headers))$/
const POLICY = /content-security-policy/
const NONCE = /'nonce-(?!(?:undefined|null|None)')[^\s']+'/g
const NO_ATTRIBUTE_VALUE = '(set)'

export interface HeaderDifference {
  /** The header's name, and for a cookie its name and the attribute. */
  readonly path: readonly string[]
  readonly recorded: string | undefined
  readonly replayed: string | undefined
}

export function comparableNames(one: readonly Header[], other: readonly Header[]): string[] {
  return [...one, ...other]
    .map(([name]) => name.toLowerCase())
    .filter((name) => !TRANSPORT.test(name))
}

/** @param name in lower case */
export function headerDifferences(
  name: string,
  recorded: readonly Header[],
  replayed: readonly Header[],
): HeaderDifference[] {
  if (name === 'set-cookie') return cookieDifferences(cookiesIn(recorded), cookiesIn(replayed))
  const [one, other] = [recorded, replayed].map((headers) => {
    const value = headerOf(headers, name)
    if (value !== undefined && POLICY.test(name)) return comparablePolicy(value)
    if (UNORDERED.test(name))
      return value
        ?.split(/\s*,\s*/)
        .toSorted()
        .join(', ')
    return name === 'content-type' ? value?.toLowerCase().replace(/\s*;\s*/g, '; ') : value
  })
  return one === other ? [] : [{ path: [name], recorded: one, replayed: other }]
}

export function withoutNonces(policy: string): string {
  return policy.replace(NONCE, "'nonce-…'")
}

/**
 * A policy with a nonce is built for each response, often from a hash table, so its directives and their sources are sorted.
 * Directives with one name keep their order, since only the first counts.
 */
function comparablePolicy(header: string): string {
  if (!header.includes("'nonce-")) return header
  const policies = withoutNonces(header)
    .split(',')
    .map((policy) =>
      policy
        .split(';')
        .map((directive) => directive.trim().split(/\s+/))
        .filter(([name]) => name !== '')
        .toSorted(([one], [other]) => one!.localeCompare(other!))
        .map(([name, ...sources]) => [name, ...sources.toSorted()].join(' '))
        .join('; '),
    )
  return policies.join(', ')
}

interface Cookie {
  readonly value: string
  /** By their names in lower case. */
  readonly attributes: ReadonlyMap<string, string>
}

/** The value of a cookie is never shown. */
function cookieDifferences(
  recorded: ReadonlyMap<string, Cookie>,
  replayed: ReadonlyMap<string, Cookie>,
): HeaderDifference[] {
  return [...new Set([...recorded.keys(), ...replayed.keys()])].flatMap((name) => {
    const [one, other] = [recorded.get(name), replayed.get(name)]
    const path = name === '' ? ['set-cookie'] : ['set-cookie', name]
    if (one === undefined || other === undefined)
      return [{ path, recorded: one && MASK, replayed: other && MASK }]
    const found = [...new Set([...one.attributes.keys(), ...other.attributes.keys()])]
      .map((key) => ({
        path: [...path, key],
        recorded: one.attributes.get(key),
        replayed: other.attributes.get(key),
      }))
      .filter((attribute) => attribute.recorded !== attribute.replayed)
    const isGenerated = ({ value }: Cookie): boolean =>
      value !== '' &&
      (value.length >= 16 || isDistinctive(value) || isSecretName(name) || /sess/i.test(name))
    if (one.value === other.value || (isGenerated(one) && isGenerated(other))) return found
    const [before, after] = [one, other].map(({ value }) => (value === '' ? '(empty)' : MASK))
    return [{ path: [...path, 'value'], recorded: before, replayed: after }, ...found]
  })
}

/** A name that is set again, such as for another path, ends in `#2`. */
function cookiesIn(headers: readonly Header[]): Map<string, Cookie> {
  const cookies = new Map<string, Cookie>()
  const counts = new Map<string, number>()
  for (const [header, text] of headers) {
    if (header.toLowerCase() !== 'set-cookie') continue
    const [pair = '', ...parts] = text.split(';').map((part) => part.trim())
    // Without a name, or with base64's padding as its only `=`, all of it may be the secret.
    const [, name = '', value = pair] = /^([^=]{1,64})=(?!=+$)(.*)$/s.exec(pair) ?? []
    const attributes = parts.flatMap((part) => {
      const [, key, given] = /^([^=]+?)\s*(?:=\s*(.*))?$/s.exec(part) ?? []
      if (key === undefined) return []
      const plain = /^(?:samesite|domain)$/i.test(key) ? given?.toLowerCase() : given
      return [[key.toLowerCase(), plain ?? NO_ATTRIBUTE_VALUE] as const]
    })
    const count = (counts.get(name) ?? 0) + 1
    counts.set(name, count)
    cookies.set(count === 1 ? name : `${name}#${count}`, {
      value: value === '""' ? '' : value,
      attributes: new Map(attributes),
    })
  }
  return cookies
}
