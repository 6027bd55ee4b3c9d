import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { editXml, readXml } from '../../src/fields/xml.ts'

const TEMPLATES = [
  '<a><w:Password Type="t" xmlns:w="u">@</w:Password ><b>é</b></a>',
  '<?xml version="1.0"?><!-- a --><a><sync-token /><token></token><pin>@</pin></a>',
  '<a user="anna" api_key="@" b=\'c\'/>',
  '<a><token id="@"><b>@</b>@<c d="@"/></token>e</a>',
]

function withSecrets(xml: string, value: string): string {
  return editXml(xml, readXml(xml)!.values, ({ isSecret }) => (isSecret ? value : undefined))
}

test('any value is written into the secrets of XML and read again, and the rest stays', async () => {
  const values = fc.string().map((text) => `a${text}z`)
  await fc.assert(
    fc.property(fc.constantFrom(...TEMPLATES), values, (template, value) => {
      const xml = withSecrets(template, value)
      const secrets = readXml(xml)!.values.filter(({ isSecret }) => isSecret)
      assert.deepEqual(
        secrets.map((one) => one.value),
        template.match(/@/g)!.map(() => value),
      )
      assert.equal(withSecrets(xml, '@'), template)
    }),
  )
})

test('whatever a secret element holds is replaced, or the document is refused', async () => {
  const piece = fc.constantFrom(
    ..."S|<b>S</b>|<b|>|<|</b>|<b c='S'/>|<b c=S>|<![CDATA[S<]]>|<![CDATA[|<!--S-->|<?S?>|&#83;|&|</b S>| ".split(
      '|',
    ),
  )
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 4 }), (pieces) => {
      // Names are kept, so an unfinished tag is closed before S could become a part of one.
      const xml = `<a><pin>${pieces.join('').replace(/<(b? *)(?=S|<|&)/g, '<$1>')}</pin></a>`
      if (readXml(xml) !== undefined) assert.doesNotMatch(withSecrets(xml, '@'), /S|#83/)
    }),
    { numRuns: 1_000 },
  )
  assert.equal(withSecrets('<pin>\n<![CDATA[a]]>\n</pin>', '@'), '<pin>@</pin>')
})
