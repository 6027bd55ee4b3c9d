import { buildGoFile, buildPython } from '../build.ts'
import { testGuideConsumer } from './guide-consumer.ts'

testGuideConsumer('go', 'main.go', async (file) => [await buildGoFile(file)])
testGuideConsumer('python', 'main.py', async (file) => [await buildPython(), file])
