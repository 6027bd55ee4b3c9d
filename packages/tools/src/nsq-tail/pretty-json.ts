import { styleText } from 'node:util'

import { indentJson, type TokenKind } from '@tsq/daemon/json'
import { withoutByteOrderMark } from '@tsq/protocol'

const COLOURS = { key: 'blue', text: 'green', number: 'cyan', word: 'magenta' } as const

/** The body indented over several lines, or undefined if it cannot be shown as JSON. */
export function prettyJson(body: Buffer, isColoured: boolean): string | undefined {
  return indentJson(withoutByteOrderMark(body.toString('utf8')), isColoured ? colour : undefined)
}

function colour(token: string, kind: TokenKind): string {
  return styleText(COLOURS[kind], token, { validateStream: false })
}
