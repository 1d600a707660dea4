<?php
/**
 * The page WooCommerce > Stockraft.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

use WP_Error;

defined( 'ABSPATH' ) || exit;

/** Pairs the shop, and shows the state of its protection. */
final class Settings {

	private const CAPABILITY     = 'manage_woocommerce';
	private const TIMEOUT_MS_MIN = 100;
	private const TIMEOUT_MS_MAX = 10000;

	private const SETUP_SCREENS  = array( 'dashboard', 'plugins' );
	private const OUTAGE_SCREENS = array( ...self::SETUP_SCREENS, 'edit-product', 'product', 'edit-shop_order', 'shop_order', 'woocommerce_page_wc-orders' );

	/** Adds the hooks. */
	public function register( string $plugin ): void {
		add_action( 'admin_menu', fn () => add_submenu_page( 'woocommerce', 'Stockraft', 'Stockraft', self::CAPABILITY, 'stockraft', array( $this, 'render' ) ), 60 );
		add_action( 'admin_init', array( $this, 'suggest_privacy_text' ) );
		add_action( 'admin_notices', array( $this, 'remind' ) );
		add_filter( "plugin_action_links_$plugin", static fn ( array $links ): array => array( 'settings' => self::link() ) + $links );
	}

	/** Warns while the shop is not paired, or has lost its connection. */
	public function remind(): void {
		if ( ! current_user_can( self::CAPABILITY ) ) {
			return;
		}
		$screen    = get_current_screen()?->id;
		$is_paired = (bool) Pairing::load();
		if ( ! $is_paired && in_array( $screen, self::SETUP_SCREENS, true ) ) {
			wp_admin_notice( esc_html( self::unpaired_reason() ) . ' ' . self::link(), array( 'type' => 'warning' ) );
		} elseif ( $is_paired && in_array( $screen, self::OUTAGE_SCREENS, true ) && Client::is_lost() ) {
			$text = __( 'This shop has lost its connection to Stockraft. Checkouts proceed without a check, and quantities may be out of date. The settings page shows the cause.', 'stockraft' );
			wp_admin_notice( esc_html( $text ) . ' ' . self::link(), array( 'type' => 'error' ) );
		}
	}

	/** Suggests a paragraph for the shop's privacy policy. */
	public function suggest_privacy_text(): void {
		$text = __( 'To keep our stock accurate, we send the identifiers, status, dates, products and quantities of your order to our inventory server.', 'stockraft' );
		wp_add_privacy_policy_content( 'Stockraft', '<p>' . esc_html( $text ) . '</p>' );
	}

	/** Handles the form, and prints the page. WordPress has checked the capability. */
	public function render(): void {
		echo '<div class="wrap"><h1>Stockraft</h1>';
		$error = $this->submit();
		if ( $error ) {
			self::notice( 'error', $error->get_error_message() );
		}
		echo '<form method="post">';
		wp_nonce_field( 'stockraft' );
		$client = Client::paired();
		if ( $client ) {
			$this->render_status( $client );
			$this->render_options( $client );
		} else {
			printf(
				'<p>%s</p><p><label for="stockraft-code">%s</label></p><textarea id="stockraft-code" name="code" class="large-text code" rows="4" autocomplete="off" spellcheck="false" required></textarea>',
				esc_html( self::unpaired_reason() ),
				esc_html__( 'Paste the pairing code from the Stockraft console (Shops → this shop → Checkout protection):', 'stockraft' )
			);
			submit_button( __( 'Pair', 'stockraft' ) );
		}
		echo '</form></div>';
	}

	/** Applies the form, if it was submitted. */
	public function submit(): ?WP_Error {
		if ( ! isset( $_POST['_wpnonce'] ) || ! check_admin_referer( 'stockraft' ) ) {
			return null;
		}
		if ( isset( $_POST['unpair'] ) ) {
			Reporter::sign_off();
			Pairing::erase();
		} elseif ( isset( $_POST['timeout_ms'] ) ) {
			update_option( 'stockraft_timeout_ms', min( max( (int) $_POST['timeout_ms'], self::TIMEOUT_MS_MIN ), self::TIMEOUT_MS_MAX ), true );
		} elseif ( isset( $_POST['code'] ) && ! Pairing::load() ) {
			return self::pair( sanitize_text_field( wp_unslash( $_POST['code'] ) ) );
		}
		return null;
	}

	/** Stores a pairing code if a node accepts it. */
	private static function pair( string $code ): ?WP_Error {
		$pairing = Pairing::parse( $code );
		if ( ! $pairing ) {
			return new WP_Error( 'malformed', __( 'This is not a pairing code. Copy the whole code from the Stockraft console.', 'stockraft' ) );
		}
		Pairing::erase();
		$response = ( new Client( $pairing ) )->status( true, (bool) Reporter::finisher() );
		if ( is_wp_error( $response ) && 'http_request_failed' === $response->get_error_code() ) {
			/* translators: 1: an error message, 2: web addresses */
			$text = __( 'Pairing failed: %1$s. This shop cannot reach %2$s. Check the public address of Stockraft in its console, and copy the code again.', 'stockraft' );
			return new WP_Error( 'failed', sprintf( $text, $response->get_error_message(), implode( ', ', $pairing->urls ) ) );
		}
		if ( is_wp_error( $response ) ) {
			/* translators: %s: an error message */
			return new WP_Error( 'failed', sprintf( __( 'Pairing failed: %s', 'stockraft' ), $response->get_error_message() ) );
		}
		Pairing::save( $code );
		return null;
	}

	/** Tests the connection, and prints the result. */
	private function render_status( Client $client ): void {
		$response = $client->status( true, Reporter::finisher() && ! get_transient( 'stockraft_event_lost' ) );
		$reason   = is_wp_error( $response ) ? $response->get_error_message() : get_transient( 'stockraft_holds_paused' );
		if ( false === $reason ) {
			/* translators: %s: the channel's name */
			self::notice( 'success', sprintf( __( 'This shop is paired as the channel "%s". Each checkout is checked before payment.', 'stockraft' ), $client->pairing->channel ) );
		} else {
			/* translators: %s: an error message */
			self::notice( 'error', sprintf( __( 'Checkouts proceed without a check: %s', 'stockraft' ), $reason ) );
		}
		foreach ( array_keys( $client->latencies() ) as $url ) {
			if ( ! Pairing::is_secure( $url ) ) {
				/* translators: %s: a web address */
				self::notice( 'warning', sprintf( __( 'Orders are sent unencrypted to %s. Give Stockraft an HTTPS address, and pair the shop again.', 'stockraft' ), $url ) );
			}
		}
		if ( ! Reporter::finisher() ) {
			self::notice( 'info', __( 'Stockraft polls this shop for orders. Instant reports need PHP-FPM or LiteSpeed.', 'stockraft' ) );
		}
	}

	/** Prints the form of a paired shop. */
	private function render_options( Client $client ): void {
		?>
		<table class="form-table" role="presentation">
			<tr>
				<th scope="row"><?php esc_html_e( 'Addresses', 'stockraft' ); ?></th>
				<td><?php echo nl2br( esc_html( implode( "\n", array_keys( $client->latencies() ) ) ) ); ?></td>
			</tr>
			<tr>
				<th scope="row"><?php esc_html_e( 'Unchecked checkouts', 'stockraft' ); ?></th>
				<td><?php echo (int) get_option( 'stockraft_unchecked' ); ?></td>
			</tr>
			<tr>
				<th scope="row"><label for="stockraft-timeout"><?php esc_html_e( 'Time limit (milliseconds)', 'stockraft' ); ?></label></th>
				<td>
					<input id="stockraft-timeout" name="timeout_ms" type="number" required value="<?php echo (int) Client::timeout_ms(); ?>"
						min="<?php echo (int) self::TIMEOUT_MS_MIN; ?>" max="<?php echo (int) self::TIMEOUT_MS_MAX; ?>">
					<p class="description"><?php esc_html_e( 'If Stockraft does not respond within this time, the sale proceeds.', 'stockraft' ); ?></p>
				</td>
			</tr>
		</table>
		<p class="submit">
			<?php submit_button( '', 'primary', 'submit', false ); ?>
			<?php submit_button( __( 'Unpair', 'stockraft' ), 'secondary', 'unpair', false ); ?>
		</p>
		<?php
	}

	/** Says why the plugin is idle. */
	private static function unpaired_reason(): string {
		return Pairing::is_copy()
			? __( 'Stockraft is off, because this site was paired under another address. Leave it off on a staging copy. If the shop has moved, enter its new address in the Stockraft console, and the pairing resumes.', 'stockraft' )
			: __( 'Checkouts are not protected until you pair this shop with Stockraft.', 'stockraft' );
	}

	/** Prints plain text as a notice. */
	private static function notice( string $type, string $text ): void {
		wp_admin_notice( esc_html( $text ), array( 'type' => $type ) );
	}

	/** Returns a link to the page. */
	private static function link(): string {
		return sprintf( '<a href="%s">%s</a>', esc_url( admin_url( 'admin.php?page=stockraft' ) ), esc_html__( 'Settings', 'stockraft' ) );
	}
}
