import type { Runs } from './format.ts'

/** The memory for the texts of one channel. It fills only while dead letters cannot be stored. */
const MAX_BYTES = 32 * 1024 * 1024
const ENTRY_BYTES = 64

export interface ErrorText {
  readonly error: string | undefined
  readonly stack?: string
  readonly runs?: Runs
}

/** What consumers said about the messages whose dead letters are not stored yet. Texts beyond the limit are omitted. */
export class ErrorTexts {
  readonly #texts = new Map<number, ErrorText>()
  #bytes = 0

  get(sequence: number): ErrorText | undefined {
    return this.#texts.get(sequence)
  }

  set(sequence: number, text: ErrorText | undefined): void {
    this.delete(sequence)
    if (text === undefined || (text.error === undefined && text.runs === undefined)) return
    if (this.#bytes + bytesOf(text) > MAX_BYTES) return
    this.#texts.set(sequence, text)
    this.#bytes += bytesOf(text)
  }

  delete(sequence: number): void {
    const text = this.#texts.get(sequence)
    if (text === undefined) return
    this.#texts.delete(sequence)
    this.#bytes -= bytesOf(text)
  }

  clear(): void {
    this.#texts.clear()
    this.#bytes = 0
  }
}

function bytesOf({ error = '', stack = '' }: ErrorText): number {
  return ENTRY_BYTES + 2 * (error.length + stack.length)
}
