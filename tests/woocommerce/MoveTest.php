<?php
/** A shop that has moved must resume its pairing, and a copy must not. */

use Stockraft\{Pairing, Write_Log};

final class MoveTest extends PluginCase {

	private function request( string $agent ): void {
		site()->options['home'] = 'https://new.example';
		site()->agent           = $agent;
		$this->boot();
		do_action( 'shutdown' );
	}

	public function test_the_pairing_resumes_once_a_node_calls_and_accepts_the_address(): void {
		$this->request( 'Mozilla/5.0' );
		$this->assertSame( array(), $this->sent() );

		site()->node = fn () => array( 403, '{"error":"another site"}' );
		$this->request( 'stockraft/0.5.0' );
		$this->assertSame( array( 'status' ), array_unique( $this->sent() ) );
		$this->assertTrue( Pairing::is_copy() );

		site()->node = fn () => array( 200, '{"result":"noted","reads_writes":true}' );
		$this->request( 'stockraft/0.5.0' );
		$this->assertTrue( Pairing::is_copy(), 'attempts are spaced' );
		site()->clock += 60;
		$this->request( 'stockraft/0.5.0' );
		$this->assertNotNull( Pairing::load() );
		$this->assertTrue( Write_Log::is_on() );
		$this->assertEmpty( get_option( 'stockraft_failures' ) );
	}
}
