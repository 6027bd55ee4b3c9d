const MAX_BODY_BYTES = 64 * 1024
const MAX_FIELDS = 1_000
/** The result is shown to operators as part of a command, so a producer must not be able to put anything else into it. */
const PLAIN_NAME = /^[\w.-]{1,64}$/
const MAX_POINTER_LENGTH = 200

/**
 * The pointer that was probably meant: one to a string or number in `body` that differs in case, separators or nesting, by an `id`
 * at its end, or by one typing error.
 */
export function nearMatch(pointer: string, body: Buffer): string | undefined {
  const wanted = normalized(pointer)
  const wantedName = lastName(pointer)
  const candidates = pointersIn(body).filter((one) => one !== pointer)
  return (
    candidates.find((one) => normalized(one) === wanted) ??
    candidates.find(
      (one) => normalized(one) === `${wanted}id` || `${normalized(one)}id` === wanted,
    ) ??
    candidates.find((one) => lastName(one) === wantedName) ??
    candidates.find((one) => wanted.length > 3 && isOneEditApart(normalized(one), wanted))
  )
}

function normalized(pointer: string): string {
  return pointer.toLowerCase().replaceAll(/[/_.-]/g, '')
}

function lastName(pointer: string): string {
  return normalized(pointer.slice(pointer.lastIndexOf('/')))
}

/** The least nested first. */
function pointersIn(body: Buffer): string[] {
  const fields: [pointer: string, value: unknown][] = [['', parsed(body)]]
  for (const [pointer, value] of fields) {
    if (typeof value !== 'object' || value === null || pointer.length > MAX_POINTER_LENGTH) continue
    for (const [name, inner] of Object.entries(value).slice(0, MAX_FIELDS - fields.length)) {
      if (PLAIN_NAME.test(name)) fields.push([`${pointer}/${name}`, inner])
    }
  }
  return fields
    .slice(1)
    .filter(([, value]) => typeof value === 'number' || (typeof value === 'string' && value !== ''))
    .map(([pointer]) => pointer)
}

function parsed(body: Buffer): unknown {
  if (body.length > MAX_BODY_BYTES) return undefined
  try {
    // Trimming also removes a byte order mark.
    return JSON.parse(body.toString().trimStart())
  } catch {
    return undefined
  }
}

/** One letter is added, missing or replaced, or two are swapped. */
function isOneEditApart(a: string, b: string): boolean {
  let at = 0
  while (at < a.length && a[at] === b[at]) at += 1
  const isRestEqual = (inA: number, inB: number): boolean => a.slice(at + inA) === b.slice(at + inB)
  const isSwapped = a[at] === b[at + 1] && a[at + 1] === b[at] && isRestEqual(2, 2)
  return isSwapped || isRestEqual(1, 1) || isRestEqual(1, 0) || isRestEqual(0, 1)
}
