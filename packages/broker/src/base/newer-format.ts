/** A file was written by a newer version, in a format that this one would misread. */
export class NewerFormat extends Error {
  override readonly name = 'NewerFormat'
  readonly code = 'ERR_NEWER_FORMAT'
  /** The message without its subject. */
  readonly text: string

  constructor(what: string, text: string) {
    super(`${what} ${text}`)
    this.text = text
  }
}

/**
 * Rejects a file whose format is newer than this version supports.
 *
 * @throws {NewerFormat}
 */
export function refuseNewer(what: string, format: unknown, known: number): void {
  if (typeof format !== 'number' || format <= known) return
  const text = `was written by a newer tsq (format ${format}, this version supports up to ${known})`
  throw new NewerFormat(what, text)
}
