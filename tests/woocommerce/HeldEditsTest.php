<?php
/** A merchant who works in wp-admin must learn that a typed quantity was not recorded. */

use Stockraft\{Client, Pairing};

final class HeldEditsTest extends PluginCase {

	private const MUG = array( 'count' => 1, 'skus' => array( 'MUG' ) );

	private function exchange( mixed $held ): void {
		site()->node = fn () => array( 200, json_encode( array( 'result' => 'noted', 'held_edits' => $held ) ) );
		Client::paired()->status( true, true );
	}

	private function notices(): string {
		$this->boot();
		ob_start();
		do_action( 'admin_notices' );
		return ob_get_clean();
	}

	public function test_the_notice_names_the_skus_as_text(): void {
		$this->exchange( array( 'count' => 12, 'skus' => array( 'MUG', '<b>', array() ) ) );
		$this->assertStringContainsString( 'of MUG, &lt;b&gt;, … (12).', $this->notices() );
		$this->assertSame( array(), $this->sent() );
	}

	/** "Needs attention" omits differences of one or two units. */
	public function test_the_notice_names_the_page_with_all_questions(): void {
		$this->exchange( self::MUG );
		$this->assertStringContainsString( 'click &quot;Edits&quot;', $this->notices() );
	}

	/**
	 * @testWith [{"count": 0, "skus": []}]
	 *           [{"count": 1, "skus": "MUG"}]
	 *           ["MUG"]
	 *           [null]
	 */
	public function test_a_response_without_held_edits_ends_the_notice( mixed $held ): void {
		$this->exchange( self::MUG );
		$this->assertStringContainsString( 'of MUG.', $this->notices() );
		$this->exchange( $held );
		$this->assertSame( '', $this->notices() );
	}

	public function test_the_notice_expires_and_is_erased_with_the_pairing(): void {
		$this->exchange( self::MUG );
		site()->clock += 600;
		$this->assertSame( '', $this->notices() );
		Pairing::erase();
		$this->assertSame( array(), site()->transients );
	}
}
