import { readFileSync } from 'node:fs'

/**
 * Reads a file that a user wrote. Drops the byte order mark, decodes UTF-16 (which Windows PowerShell
 * writes) and converts line endings to `\n`.
 */
export function readTextFile(path: string): string {
  const bytes = readFileSync(path)
  const mark = bytes.toString('hex', 0, 2)
  const encoding = mark === 'fffe' ? 'utf-16le' : mark === 'feff' ? 'utf-16be' : 'utf-8'
  return new TextDecoder(encoding).decode(bytes).replace(/\r\n?/g, '\n')
}
