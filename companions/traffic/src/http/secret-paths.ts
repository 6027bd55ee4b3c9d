// Finds an exchange in which only the path says that a value is a secret, as in `PUT /users/7/password`
// with `{"value": …}`. Such a body also has ordinary fields that a replay needs, so the report names its route.

import { fieldsOf } from '../fields/editor.ts'
import { percentDecoded } from '../fields/field.ts'
import { isSecretName, isStoredSecretName, SECRET_HINT } from '../fields/names.ts'
import { MASK } from '../fields/redaction.ts'
import { type Exchange, type HttpMessage, MASKED_BODY, pathOf } from './exchange.ts'

/** These begin the paths of a whole area, such as `/auth/profile`. */
const AREA = /^(?:auth|session)$/i
const MIN_VALUE_CHARS = 4

/** @param exchange after masking */
export function mayHoldSecretByPath({ request, response }: Exchange): boolean {
  const path = pathOf(request)
  if (!SECRET_HINT.test(path)) return false
  const names = path
    .split('/')
    .filter((segment) => segment !== '')
    .map((segment) => percentDecoded(segment).replace(/\.[a-z]{2,5}$/, ''))
    .filter((name, i, all) => isSecretName(name) && (i === all.length - 1 || !AREA.test(name)))
  if (names.length === 0) return false
  const messages = response === undefined ? [request] : [request, response]
  // A path such as `/oauth/token` has one kind of secret, which is found if a field names it.
  const isLocated = messages.some(({ masked }) => masked.includes(MASKED_BODY))
  if (isLocated && !names.some(isStoredSecretName)) return false
  return messages.some(hasReadableValue)
}

function hasReadableValue(message: HttpMessage): boolean {
  return fieldsOf(message).some(
    ({ kind, value }) =>
      !/^(?:header|cookie|segment)$/.test(kind) &&
      value.length >= MIN_VALUE_CHARS &&
      value !== MASK,
  )
}
