import assert from 'node:assert/strict'
import { test } from 'node:test'

import { segmentLimit, shareDescriptors } from '../../src/system/descriptors.ts'

const withRest = (rest: number) => shareDescriptors(rest + 512 + 64, 0).http

test('the shares are those that the reference states', () => {
  const [low, high] = [shareDescriptors(1_024, 0), shareDescriptors(65_536, 0)]
  assert.deepEqual([low.tcp, low.http, Math.round(high.tcp / 1_000)], [336, 56, 49])
  assert.deepEqual([65_535, 65_536, 65_544].map(withRest), [8_191, 8_192, 8_192])
  assert.deepEqual(shareDescriptors(1_024 + 288, 0, true), low)
})

test('segments, connections and a reserve fit within the descriptor limit', () => {
  for (const limit of [256, 1_024, 4_096, 20_000, 1_048_576]) {
    for (const maxOpenFiles of [0, 16, 512, 100_000]) {
      const { segmentFiles, http, tcp } = shareDescriptors(limit, maxOpenFiles)
      assert.ok(segmentFiles + 2 * http + tcp + 64 <= limit, `${limit} ${maxOpenFiles}`)
      assert.ok(http >= 4 && tcp >= 16, `${limit} ${maxOpenFiles}: ${http} and ${tcp}`)
    }
  }
})

test('descriptors are reserved for incoming gossip connections', () => {
  for (const limit of [1_024, 4_096, 1_048_576]) {
    const { segmentFiles, http, tcp } = shareDescriptors(limit, 512, true)
    assert.ok(segmentFiles + 2 * http + tcp + 64 + 256 <= limit, String(limit))
    assert.ok(http >= 16 && tcp >= 100, `${limit}: ${http} and ${tcp}`)
  }
})

test('connections are unlimited if descriptors are', () => {
  assert.deepEqual(shareDescriptors(Infinity, 512), {
    segmentFiles: 512,
    maxSegmentFiles: 512,
    http: 8_192,
    tcp: Infinity,
  })
})

test('by default segments borrow what connections leave, and cost them nothing', () => {
  const shares = shareDescriptors(20_000, 0)
  const fixed = shareDescriptors(20_000, 512)
  assert.deepEqual([shares.tcp, shares.http], [fixed.tcp, fixed.http])
  assert.deepEqual(
    [0, 10_000, shares.tcp].map((count) => segmentLimit(shares, count)),
    [7_796, 2_796, 512],
  )
  assert.deepEqual(
    [fixed, shareDescriptors(2 ** 20, 0), shareDescriptors(Infinity, 0)].map((one) =>
      segmentLimit(one, 0),
    ),
    [512, 16_384, 512],
  )
})
