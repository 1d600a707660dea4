<?php
/**
 * Plugin Name:          Stockraft
 * Description:          Holds stock across all your sales channels before a buyer pays, so that the last unit is sold once.
 * Version:              1.1.0
 * Author:               The Stockraft authors
 * Requires at least:    6.5
 * Requires PHP:         8.0
 * Requires Plugins:     woocommerce
 * WC requires at least: 9.0
 * WC tested up to:      10.5
 * License:              Apache-2.0
 * License URI:          https://www.apache.org/licenses/LICENSE-2.0
 * Text Domain:          stockraft
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

use Automattic\WooCommerce\Utilities\FeaturesUtil;

defined( 'ABSPATH' ) || exit;

require_once __DIR__ . '/includes/class-checkout.php';
require_once __DIR__ . '/includes/class-client.php';
require_once __DIR__ . '/includes/class-origin.php';
require_once __DIR__ . '/includes/class-held-edits.php';
require_once __DIR__ . '/includes/class-pairing.php';
require_once __DIR__ . '/includes/class-payload.php';
require_once __DIR__ . '/includes/class-pushes.php';
require_once __DIR__ . '/includes/class-quick-edit.php';
require_once __DIR__ . '/includes/class-reporter.php';
require_once __DIR__ . '/includes/class-settings.php';
require_once __DIR__ . '/includes/class-stock.php';
require_once __DIR__ . '/includes/class-write-log.php';

add_action(
	'before_woocommerce_init',
	static function (): void {
		FeaturesUtil::declare_compatibility( 'custom_order_tables', __FILE__ );
		FeaturesUtil::declare_compatibility( 'cart_checkout_blocks', __FILE__ );
		if ( is_admin() ) {
			( new Settings() )->register( plugin_basename( __FILE__ ) );
		}
		$client = Client::paired();
		if ( $client ) {
			$reporter = new Reporter( $client, Reporter::finisher(), 'cli' === PHP_SAPI );
			$reporter->register();
			( new Checkout( $client, $reporter ) )->register();
			( new Held_Edits() )->register();
		}
		if ( $client || Write_Log::is_on() ) {
			( new Quick_Edit() )->register();
		}
		// A moved shop has no client until its pairing resumes. The node then reads the writes of that time.
		if ( Write_Log::is_on() ) {
			( new Stock() )->register();
			( new Pushes() )->register();
			add_action( 'rest_api_init', array( Write_Log::class, 'register_route' ) );
		}
	}
);

register_deactivation_hook( __FILE__, array( Reporter::class, 'sign_off' ) );
