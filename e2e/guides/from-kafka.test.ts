import { test } from 'node:test'

import { followGuide } from './guide.ts'

test('the commands of "Coming from Kafka or RabbitMQ" do what it says', (t) =>
  followGuide(t, 'migrate/from-kafka.md'))
