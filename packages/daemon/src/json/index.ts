// Reads users' JSON so that `JSON.stringify` writes the same numbers again. Also runs in browsers.

export { isLosslessNumber, isSameNumber } from '@tsq/protocol/values'
export { indentJson, type TokenKind } from './indent.ts'
export { isJsonObject, parseJson } from './lossless.ts'
