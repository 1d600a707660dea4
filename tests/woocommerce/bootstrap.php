<?php
/** Loads the plugin into a fake site, and gives each test a paired shop. */

use Stockraft\{Checkout, Client, Pairing, Reporter};

require __DIR__ . '/database.php';
require __DIR__ . '/wordpress.php';
require __DIR__ . '/woocommerce.php';

const PLUGIN = __DIR__ . '/../../deploy/woocommerce/stockraft';
const EU     = 'https://eu.example/checkout/woo';
const US     = 'https://us.example/checkout/woo';
const OK     = array( 200, '{"result":"held","accepted":true}' );

abstract class PluginCase extends PHPUnit\Framework\TestCase {

	protected function setUp(): void {
		$GLOBALS['site'] = new Site();
		$GLOBALS['wpdb'] = new Database();
		require PLUGIN . '/stockraft.php';
		site()->node = fn () => OK;
		Pairing::save( self::code() );
		update_option( 'stockraft_original_keys', array() );
		// No test may depend on the speed of the machine.
		update_option( 'stockraft_timeout_ms', 600000 );
		new WC_Product( 18, 'MUG' );
		$this->next_request();
	}

	protected static function code( array $fields = array() ): string {
		$valid = array( 'channel' => 'woo', 'secret' => 'whsec_' . base64_encode( 'key' ), 'urls' => array( EU, US ) );
		return base64_encode( json_encode( $fields + $valid ) );
	}

	/** Forgets everything but the database. */
	protected function end_request(): void {
		site()->hooks     = site()->fired = site()->requests = array();
		site()->page_sent = false;
	}

	/** Starts a request through the plugin's main file. */
	protected function boot(): void {
		$this->end_request();
		require PLUGIN . '/stockraft.php';
		do_action( 'before_woocommerce_init' );
	}

	protected function next_request( bool $is_fpm = true ): void {
		$this->end_request();
		$reporter = new Reporter( Client::paired(), $is_fpm ? Reporter::finisher() : null, false );
		$reporter->register();
		( new Checkout( Client::paired(), $reporter ) )->register();
	}

	/** Fires the hooks of a checkout up to the payment. Returns the buyer's error. */
	protected function check_out( string $flow = 'block', ?WC_Order $order = null ): ?string {
		$order ??= new WC_Order( 7, 'checkout-draft' );
		if ( 'block' === $flow || $order->has_status( 'checkout-draft' ) ) {
			$order->update_status( 'pending' );
		}
		if ( 'pay page' === $flow ) {
			do_action( 'woocommerce_before_pay_action', $order );
			return site()->notices['error'][0] ?? null;
		}
		try {
			'classic' === $flow
				? do_action( 'woocommerce_checkout_order_processed', $order->id, array(), $order )
				: do_action( 'woocommerce_store_api_checkout_order_processed', $order );
			return null;
		} catch ( Exception $error ) {
			$this->assertSame( 'classic' === $flow ? Exception::class : RouteException::class, $error::class, (string) $error );
			return $error->getMessage();
		}
	}

	/** Returns one field of each request that was sent, or of those of one type. */
	protected function sent( string $field = 'type', ?string $type = null ): array {
		return array_column( array_filter( site()->requests, fn ( $request ) => ( $type ?? $request['type'] ) === $request['type'] ), $field );
	}
}
