// What is still masked in a request as it is sent.

import { fieldsOf } from '../../fields/editor.ts'
import type { Field } from '../../fields/field.ts'
import { MASK } from '../../fields/redaction.ts'
import { type Exchange, MASKED_BODY, MASKED_QUERY } from '../../http/exchange.ts'
import type { Rewritten } from './rewriter.ts'

export function hasMaskedBody({ request }: Exchange, { body }: Rewritten): boolean {
  return request.masked.includes(MASKED_BODY) && body.length === MASK.length && body.includes(MASK)
}

/** Returns undefined if nothing is masked. The list is empty if what is masked is not a whole field. */
export function maskedFieldsIn({ request }: Exchange, sent: Rewritten): Field[] | undefined {
  const { masked, headers } = request
  const isInBody = masked.includes(MASKED_BODY) && sent.body.includes(MASK)
  if (!isInBody && !(masked.includes(MASKED_QUERY) && sent.path.includes(MASK))) return undefined
  const types = headers.filter(([name]) => /^content-type$/i.test(name))
  const fields = fieldsOf({ target: sent.path, headers: types, body: sent.body })
  return fields.filter(({ value }) => value === MASK)
}
