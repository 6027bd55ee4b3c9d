import type { Keyring } from './layers/keyring.ts'

/**
 * The layers that wrap every packet and stream. All members of a cluster must have the same label
 * and keys.
 */
export interface Envelope {
  readonly label: Buffer
  /** See `LabelOptions`. */
  readonly isStripped: boolean
  readonly keyring: Keyring
  readonly compresses: boolean
  /** If false, unencrypted input is accepted too, for enabling encryption in a running cluster. */
  readonly verifyIncoming: boolean
  /** If false, output is not encrypted. */
  readonly verifyOutgoing: boolean
}
