// How the user can repair a request that was sent with masked values.

import type { Field } from '../../fields/field.ts'
import { pathText } from '../../fields/paths.ts'
import { MASK } from '../../fields/redaction.ts'
import { keyOfFingerprint } from '../correlate/keys.ts'
import type { Job } from '../send/sender.ts'
import { hasMaskedBody, maskedFieldsIn } from './masked-fields.ts'
import { isParameter } from './supplied-fields.ts'

const UNMASKED = 'a recording made with --keep-credentials and without --redact'
/** A path is printed for a shell, and comes from the traffic. */
const PRINTABLE_PATH = /^[^'=]{1,200}$/

/** For a request that has failed. Each completes a sentence that begins with "try". */
export function maskingAdvice({ plan, step, correlated: sent = plan.request }: Job): string[] {
  const { exchange } = plan
  if (hasMaskedBody(exchange, sent))
    return [`--filter='body != "${MASK}"' or ${UNMASKED}, since masking replaced the whole body`]
  const fields = maskedFieldsIn(exchange, sent)
  if (fields === undefined) return []
  if (fields.length === 0) return [adviceFor(undefined)]
  // If a recorded response gives the value, as with a CSRF token, the cause is that the target's response lacked it.
  const fingerprints = new Map(exchange.request.fingerprints)
  const unknown = fields.filter(
    ({ place }) => step?.carried.get(keyOfFingerprint(fingerprints.get(place) ?? '')) === undefined,
  )
  const advice = new Set(unknown.map(adviceFor))
  if (step === undefined && fields.some(({ place }) => fingerprints.has(place)))
    advice.add('--correlate, since a response may give what masking replaced')
  return [...advice]
}

function adviceFor(field: Field | undefined): string {
  const path = field !== undefined && isParameter(field) ? pathText(field.path, false) : ''
  return PRINTABLE_PATH.test(path)
    ? `--set-field='${path}=VALUE' or ${UNMASKED}, since masking replaced that field`
    : `${UNMASKED}, since masking replaced a part of the request`
}
