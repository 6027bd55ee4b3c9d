/** A peer sent malformed data. Only that packet or connection is dropped. */
export class WireError extends Error {
  override readonly name = 'WireError'
}

/** The label is missing or belongs to another cluster. No error reply is sent. */
export class LabelError extends WireError {}
