<?php
/**
 * The notice of stock changes that wait for a decision.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

defined( 'ABSPATH' ) || exit;

/** Shows the held edits that the response to the last status named. */
final class Held_Edits {

	private const TRANSIENT = 'stockraft_held_edits';
	private const SCREENS   = array( 'dashboard', 'edit-product', 'product' );

	/** The lifetime of the notice. Without a connection, the shop cannot learn of a decision. */
	private const KEEP_S = 600;

	/** Stores the field `held_edits` of a response. Older nodes omit it. */
	public static function store( mixed $held ): void {
		$count = $held['count'] ?? null;
		$skus  = $held['skus'] ?? null;
		if ( ! is_int( $count ) || $count < 1 || ! is_array( $skus ) ) {
			delete_transient( self::TRANSIENT );
			return;
		}
		$names = implode( ', ', array_filter( $skus, 'is_string' ) );
		set_transient( self::TRANSIENT, $count > count( $skus ) ? "$names, … ($count)" : $names, self::KEEP_S );
	}

	/** Adds the hook. */
	public function register(): void {
		add_action( 'admin_notices', array( $this, 'render' ) );
	}

	/** Prints the notice for users who can change stock. */
	public function render(): void {
		if ( ! current_user_can( 'edit_products' ) || ! in_array( get_current_screen()?->id, self::SCREENS, true ) ) {
			return;
		}
		$names = get_transient( self::TRANSIENT );
		if ( false !== $names ) {
			/* translators: %s: a list of SKUs */
			$text = __( 'Stockraft has not recorded the changed stock of %s. To decide, open this shop under "Shops" in the Stockraft console, and click "Edits".', 'stockraft' );
			wp_admin_notice( esc_html( sprintf( $text, $names ) ), array( 'type' => 'warning' ) );
		}
	}
}
