import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { suite, test, type TestContext } from 'node:test'

import { until } from '@tsq/testing'

import { NOBODY, startServer, tempFolder, startWithCluster } from '../support/admin.ts'
import { topicName } from '../support/fake-cluster.ts'

const TOPIC = encodeURIComponent(topicName(0))

/** An endpoint that records its notifications. */
async function endpoint(
  t: TestContext,
): Promise<{ url: string; notifications: Record<string, unknown>[] }> {
  const notifications: Record<string, unknown>[] = []
  const url = await startServer(t, (request, response) => {
    let text = ''
    request.setEncoding('utf8').on('data', (part: string) => (text += part))
    request.on('end', () => {
      notifications.push(JSON.parse(text) as Record<string, unknown>)
      response.end()
    })
  })
  return { url: `${url}/`, notifications }
}

void suite('actions', () => {
  void test('are sent to the notification endpoint by name and in order', async (t) => {
    const { url, notifications } = await endpoint(t)
    const { cluster, admin } = await startWithCluster(t, { notificationHttpEndpoint: url })
    const [node = ''] = cluster.nodeAddresses
    const lines: [string, unknown][] = [
      ['POST /api/topics', { topic: 'new' }],
      ['POST /api/topics', { topic: topicName(0), channel: 'c2' }],
      [`POST /api/topics/${TOPIC}`, { action: 'pause' }],
      [`POST /api/topics/${TOPIC}`, { action: 'unpause' }],
      [`POST /api/topics/${TOPIC}`, { action: 'empty' }],
      [`POST /api/topics/${TOPIC}/channel-0`, { action: 'pause' }],
      [`POST /api/topics/${TOPIC}/channel-0`, { action: 'unpause' }],
      [`POST /api/topics/${TOPIC}/channel-0`, { action: 'empty' }],
      [`DELETE /api/topics/${TOPIC}/channel-0`, undefined],
      [`DELETE /api/topics/${TOPIC}`, undefined],
      [`DELETE /api/nodes/${node}`, { topic: topicName(0) }],
      // Not notified, because it failed.
      ['DELETE /api/topics/nope', undefined],
      // Notified despite the failure, as in nsqadmin 1.3.0.
      ['POST /api/topics/nope', { action: 'pause' }],
      // An action that NSQ lacks is not notified.
      ['POST /api/publish', { topic: topicName(0), body: 'x' }],
    ]
    const headers = {
      authorization: `Basic ${Buffer.from('bob:pw').toString('base64')}`,
      'user-agent': 'test/1',
    }
    for (const [line, body] of lines) await admin.request(line, body, headers)
    await until('the notifications', () => notifications.length >= 13)
    assert.deepEqual(
      notifications.map(({ action }) => action),
      [
        'create_topic',
        'create_topic',
        'create_channel',
        'pause_topic',
        'unpause_topic',
        'empty_topic',
        'pause_channel',
        'unpause_channel',
        'empty_channel',
        'delete_channel',
        'delete_topic',
        'tombstone_topic_producer',
        'pause_topic',
      ],
    )
    const [first, , third] = notifications
    assert.deepEqual(
      [first?.['topic'], first?.['user'], first?.['user_agent']],
      ['new', 'bob', 'test/1'],
    )
    assert.equal(first?.['url'], `${admin.url}/api/topics`)
    assert.match(String(first?.['remote_ip']), /^127\.0\.0\.1:\d+$/)
    assert.ok(!('channel' in first) && !('node' in first))
    assert.equal(third?.['channel'], 'c2')
    assert.equal(notifications[11]?.['node'], node)
  })

  void test('are not delayed or failed by an endpoint that is down', async (t) => {
    const { admin } = await startWithCluster(t, { notificationHttpEndpoint: `http://${NOBODY}/` })
    for (let i = 0; i < 5; i++) {
      assert.equal(
        (await admin.request(`POST /api/topics/${TOPIC}`, { action: 'pause' })).status,
        200,
      )
    }
    await until('the failures', () => admin.admin.notifier.lost === 5)
    assert.match(admin.lines.join(''), new RegExp(`failed to notify ${NOBODY} of pause_topic`))
    assert.equal((await admin.request('GET /ping')).text, 'OK')
  })

  void test('are audited with user and result, in memory and in the file', async (t) => {
    const folder = tempFolder(t)
    const auditLog = path.join(folder, 'audit.log')
    const { admin } = await startWithCluster(t, { auditLog, adminUsers: ['bob'] })
    const headers = { 'x-forwarded-user': 'bob' }
    await admin.request(`POST /api/topics/${TOPIC}`, { action: 'pause' }, headers)
    await admin.request('DELETE /api/topics/nope', undefined, headers)
    const { json } = await admin.request('GET /api/audit', undefined, headers)
    const entries = json['entries'] as Record<string, unknown>[]
    assert.deepEqual(
      entries.map(({ action, user, topic, ok, message }) => [action, user, topic, ok, message]),
      [
        ['delete_topic', 'bob', 'nope', false, 'TOPIC_NOT_FOUND'],
        ['pause_topic', 'bob', topicName(0), true, ''],
      ],
    )
    await admin.admin.close()
    const lines = (await readFile(auditLog, 'utf8')).trim().split('\n')
    assert.deepEqual(
      lines.map((line) => (JSON.parse(line) as Record<string, unknown>)['action']),
      ['pause_topic', 'delete_topic'],
    )
  })

  void test('that a role does not allow are audited too, also after a restart', async (t) => {
    const options = { auditLog: path.join(tempFolder(t), 'audit.log'), adminUsers: ['bob'] }
    const { admin } = await startWithCluster(t, options)
    await admin.request('DELETE /api/topics/orders', undefined, { 'x-forwarded-user': 'vic' })
    await admin.admin.close()
    const { admin: restarted } = await startWithCluster(t, options)
    assert.deepEqual(
      restarted.admin.audit.entries.map(({ user, action, message }) => [user, action, message]),
      [['vic', 'refused', 'DELETE /api/topics/orders: FORBIDDEN']],
    )
  })

  void test('report a result per node', async (t) => {
    const { cluster, admin } = await startWithCluster(t)
    cluster.setBehavior(0, 'refusing')
    const { status, json } = await admin.request(`POST /api/topics/${TOPIC}`, { action: 'pause' })
    assert.equal(status, 200)
    assert.match(String(json['message']), /^WARNING: Post "http/)
    const results = json['results'] as { node: string; ok: boolean; error?: string }[]
    const byNode = new Map(results.map(({ node, ok }) => [node, ok]))
    assert.equal(byNode.get(cluster.nodeAddresses[0] ?? ''), false)
    assert.equal([...byNode.values()].filter(Boolean).length, 1)
  })

  void test('in bulk report a result per target', async (t) => {
    const { admin } = await startWithCluster(t)
    const { json } = await admin.request('POST /api/bulk', {
      action: 'empty',
      targets: [
        { topic: topicName(0), channel: 'channel-0' },
        { topic: 'nope' },
        { topic: topicName(1) },
      ],
    })
    assert.equal(json['message'], 'WARNING: 1 of 3 failed')
    assert.deepEqual(
      (json['targets'] as { topic: string; message: string }[]).map(({ topic, message }) => [
        topic,
        message,
      ]),
      [
        [topicName(0), ''],
        ['nope', 'TOPIC_NOT_FOUND'],
        [topicName(1), ''],
      ],
    )
  })

  void test('open event streams do not delay shutdown', async (t) => {
    const { admin } = await startWithCluster(t)
    const response = await fetch(`${admin.url}/api/events`)
    const reader = response.body!.getReader()
    await reader.read()
    assert.equal(admin.admin.streams.count, 1)
    await admin.admin.close()
    let isDone = false
    while (!isDone) isDone = (await reader.read()).done
    assert.ok(isDone)
  })

  void test('events announce each new sample', async (t) => {
    const { admin } = await startWithCluster(t, { sampleIntervalMs: 1_000 })
    const response = await fetch(`${admin.url}/api/events`)
    assert.equal(response.headers.get('content-type'), 'text/event-stream')
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
    let text = ''
    while ((text.match(/event: sample/g) ?? []).length < 2)
      text += (await reader.read()).value ?? ''
    assert.match(text, /data: \{"sampled_at":\d+\}/)
    await reader.cancel()
    await until('the viewer is disconnected', () => admin.admin.streams.count === 0)
  })
})
