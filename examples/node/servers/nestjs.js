// NestJS 12. In TypeScript, use the decorators @Get, @Post, @Controller and @Module instead.
import 'reflect-metadata';
import { Controller, Get, Module, Post } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { rollcall } from 'rollcall-client';

class Payment {
  health() {
    return 'ok';
  }
  charge() {
    return { paid: true, by: 'nestjs' };
  }
}
const method = (name) => [Payment.prototype, name, Object.getOwnPropertyDescriptor(Payment.prototype, name)];
Get('healthz')(...method('health'));
Post('charge')(...method('charge'));
Controller()(Payment);
class App {}
Module({ controllers: [Payment] })(App);

const app = await NestFactory.create(App, { logger: ['error'] });
await app.listen(Number(process.env.PORT ?? 0));
const options = { check: '/healthz', close: () => app.close() };
const me = await rollcall.register('payment', app.getHttpServer(), options);
console.log(`${me.id} listens on port ${me.port}`);
