import { timingSafeEqual } from 'node:crypto'

import { MemberlistError } from '../../errors.ts'

const KEY_BYTES = [16, 24, 32]
const MAX_KEYS = 64

/**
 * The keys that members share. The first encrypts; all decrypt. To change keys, add the new one at every member, then use
 * it at every member, then remove the old one at every member.
 */
export class Keyring {
  #keys: readonly Buffer[] = []

  /**
   * @param keys of 16, 24 or 32 bytes, for AES-128, -192 or -256. None means no encryption.
   * @throws {MemberlistError} `ERR_KEY`
   */
  constructor(keys: readonly Uint8Array[] = []) {
    for (const key of keys) this.add(key)
  }

  get isEmpty(): boolean {
    return this.#keys.length === 0
  }

  /** The key that encrypts, then the others. */
  get keys(): readonly Buffer[] {
    return this.#keys
  }

  /**
   * Adds a key that decrypts from now on. One that is there already stays where it is.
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
   * Forgets a key. One that isn't there is no error.
   *
   * @throws {MemberlistError} `ERR_KEY` for the key that encrypts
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
