import assert from 'node:assert/strict'
import { test } from 'node:test'

import { displayText } from '../src/shapes.ts'

test("the lines and words of a server's text stay apart", () => {
  assert.equal(displayText('failed\ncaused by refused\r\n'), 'failed; caused by refused')
  assert.equal(displayText('id\t7\u001b[0m'), 'id 7[0m')
})
