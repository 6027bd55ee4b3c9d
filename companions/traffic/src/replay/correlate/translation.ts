// Replaces the recorded values in one field by the target's.

import { type Field, percentEncoded } from '../../fields/field.ts'
import { isDistinctive, isUrl } from '../../fields/names.ts'
import { valueOf } from '../../http/fingerprints.ts'
import type { Binding } from './binding.ts'
import { type Key, keyOfToken } from './keys.ts'

const TOKEN = /[\w-]{8,}/g
const COOKIE_VALUE = /^[\w!#$%&'()*+./:<=>?@[\]^`{|}~-]*$/

/** Returns undefined if the field stays as it is. @param labels gets those of the bindings that change it */
export function translated(
  field: Field,
  keys: readonly Key[],
  find: (key: string) => Binding | undefined,
  labels?: Set<string>,
): string | undefined {
  for (const { text, isRaw } of keys) {
    const { current, label = '' } = find(text) ?? {}
    if (current === undefined) continue
    if (current === (isRaw === true ? field.value : valueOf(field))) return undefined
    labels?.add(label)
    const isUnsafe = field.kind === 'cookie' && isRaw !== true && !COOKIE_VALUE.test(current)
    return isUnsafe ? percentEncoded(current) : current
  }
  if (tokensIn(field).length === 0) return undefined
  const value = field.value.replace(TOKEN, (token) => {
    const { current = token, label = '' } = find(keyOfToken(token)) ?? {}
    if (current !== token) labels?.add(label)
    return current
  })
  return value === field.value ? undefined : value
}

/** URLs and JSON have fields of their own. */
export function hasInnerFields({ value, kind }: Field): boolean {
  return isUrl(value) || (kind !== 'text' && /^\s*(?:\{\s*"|\[)/.test(value))
}

/** Distinctive values inside a longer text, such as a GraphQL query. */
export function tokensIn(field: Field): string[] {
  if (hasInnerFields(field)) return []
  const { value } = field
  return (value.match(TOKEN) ?? []).filter((token) => token !== value && isDistinctive(token))
}
