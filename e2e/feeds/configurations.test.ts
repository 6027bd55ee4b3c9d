import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'

import { connect } from 'getstream'
import { parse } from 'smol-toml'

import { blocksOf, GuideFeeds, GUIDES, KEY, SECRET } from './guide.ts'

interface Configuration {
  readonly groups: readonly { readonly name: string; readonly ranking?: object }[]
}

test('every configuration in the feeds guides runs, and its rankings score a plain activity', async () => {
  await using service = await GuideFeeds.start()
  let rankings = 0
  for (const [at, text] of readdirSync(GUIDES)
    .flatMap((page) => blocksOf(page, 'toml'))
    .entries()) {
    await using feeds = await service.run(text)
    const { groups } = parse(text) as unknown as Configuration
    assert.doesNotMatch(feeds.output, /ACCESS: /, text)
    const client = connect(KEY, SECRET, 'app', {
      urlOverride: { api: `http://${feeds.httpAddress}/api/` },
    })
    for (const { name, ranking = {} } of groups) {
      const feed = client.feed(name, String(at))
      await feed.addActivity({ actor: 'a', verb: 'v', object: 'o' })
      assert.equal((await feed.get()).results.length, 1, text)
      for (const method of Object.keys(ranking)) {
        const { results } = await feed.get({ ranking: method, withScoreVars: true })
        assert.ok(Number(results[0]!.score) > 0, text)
        rankings++
      }
    }
    await feeds.stop()
  }
  assert.ok(rankings >= 2)
})
