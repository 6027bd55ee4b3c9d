import { timingSafeEqual } from 'node:crypto'

import { MemberlistError } from '../../errors.ts'
import { refuseExtraArgument } from '../../extra-arguments.ts'

const KEY_BYTES = [16, 24, 32]
const MAX_KEYS = 64

/**
 * The encryption keys of a cluster. The first encrypts, and all decrypt. To rotate, `add` the new
 * key on every member, then `use` it on every member, then `remove` the old one on every member.
 */
export class Keyring {
  #keys: readonly Buffer[] = []

  /**
   * @param keys keys of 16, 24 or 32 bytes, for AES-128, -192 or -256. None means no encryption.
   * @throws {MemberlistError} `ERR_KEY`
   */
  constructor(keys: readonly Uint8Array[] = []) {
    refuseExtraArgument('new Keyring(keys)', arguments, 1, 'put the primary key first in the list')
    if (typeof keys?.[Symbol.iterator] !== 'function')
      throw new MemberlistError('ERR_KEY', 'keys must be a list of Uint8Array')
    for (const key of keys) this.add(key)
  }

  get isEmpty(): boolean {
    return this.#keys.length === 0
  }

  /** The primary key, which encrypts, followed by the others. */
  get keys(): readonly Buffer[] {
    return this.#keys
  }

  /**
   * Adds a key for decryption. Adding an existing key has no effect.
   *
   * @throws {MemberlistError} `ERR_KEY`
   */
  add(key: Uint8Array): void {
    if (!KEY_BYTES.includes(key.length)) {
      throw new MemberlistError('ERR_KEY', `a key must have 16, 24 or 32 bytes, not ${key.length}`)
    }
    if (this.#find(key) !== undefined) return
    if (this.#keys.length === MAX_KEYS) {
      throw new MemberlistError('ERR_KEY', `more than ${MAX_KEYS} keys; remove old ones`)
    }
    this.#keys = [...this.#keys, Buffer.from(key)]
  }

  /**
   * Encrypts with this key from now on.
   *
   * @throws {MemberlistError} `ERR_KEY` when it was not added before
   */
  use(key: Uint8Array): void {
    const found = this.#find(key)
    if (found === undefined) {
      throw new MemberlistError(
        'ERR_KEY',
        'key is not in the keyring; add it on every member first',
      )
    }
    this.#keys = [found, ...this.#keys.filter((other) => other !== found)]
  }

  /**
   * Removes a key. An unknown key is ignored.
   *
   * @throws {MemberlistError} `ERR_KEY` for the primary key
   */
  remove(key: Uint8Array): void {
    const found = this.#find(key)
    if (found === undefined) return
    if (found === this.#keys[0]) {
      throw new MemberlistError(
        'ERR_KEY',
        'cannot remove the primary key; switch to another key first',
      )
    }
    this.#keys = this.#keys.filter((other) => other !== found)
  }

  #find(key: Uint8Array): Buffer | undefined {
    return this.#keys.find((other) => other.length === key.length && timingSafeEqual(other, key))
  }
}
